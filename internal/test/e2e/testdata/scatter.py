"""Writes scattered pages of the file given as the first argument, until the file $stop exists. After each sync it compares
some pages with what it has written, by direct reads, prints a line, and rests for as many seconds as the second argument
says. In the end it compares all pages."""

import mmap
import os
import random
import sys
import time

PAGE, PAGES = 4096, 1024
path, rest = sys.argv[1], float(sys.argv[2])
cached = os.open(path, os.O_CREAT | os.O_WRONLY)
direct = os.open(path, os.O_RDONLY | os.O_DIRECT)
os.ftruncate(cached, PAGE * PAGES)
want, got, rng = [bytes(PAGE)] * PAGES, mmap.mmap(-1, PAGE), random.Random(1)


def compare(pages):
    for i in pages:
        if os.preadv(direct, [got], i * PAGE) != PAGE or got[:] != want[i]:
            raise SystemExit("page %d is wrong" % i)


while not os.path.exists(os.environ["stop"]):
    for i in rng.sample(range(PAGES), 100):
        want[i] = rng.randbytes(PAGE)
        os.pwrite(cached, want[i], i * PAGE)
    os.fsync(cached)
    compare(rng.sample(range(PAGES), 20))
    os.write(1, b"\n")
    time.sleep(rest)
compare(range(PAGES))
