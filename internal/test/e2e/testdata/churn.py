"""Makes, renames, links and removes names under the directory given as the first argument, in as many threads as the second
says, until the file $stop exists. Every call must succeed, and every change must have happened just once: a
call that the server executes a second time fails with EEXIST or ENOENT. After each round, a thread prints a line
and rests for as many seconds as the third argument says."""

import os
import sys
import threading
import time

top, threads, rest = sys.argv[1], int(sys.argv[2]), float(sys.argv[3])
rounds = [0] * threads
failures = []


def round_of(d, i):
    n = "%s/%d" % (d, i)
    os.mkdir(n)
    f = n + "/file"
    fd = os.open(f, os.O_CREAT | os.O_EXCL | os.O_RDWR, 0o644)
    data = (b"%d " % i) * 50
    os.write(fd, data)
    os.close(fd)
    os.link(f, n + "/link")
    os.rename(f, n + "/moved")
    os.symlink("moved", n + "/symlink")
    with open(n + "/symlink", "rb") as g:
        if g.read() != data:
            raise OSError("the data of %s are wrong" % n)
    names = sorted(os.listdir(n))
    if names != ["link", "moved", "symlink"]:
        raise OSError("in %s are %s" % (n, names))
    if os.stat(n + "/link").st_nlink != 2:
        raise OSError("%s/link has %d names" % (n, os.stat(n + "/link").st_nlink))
    for name in names:
        os.unlink(n + "/" + name)
    os.rmdir(n)


def work(k):
    d = "%s/thread%d" % (top, k)
    try:
        os.mkdir(d)
        while not failures and not os.path.exists(os.environ["stop"]):
            round_of(d, rounds[k])
            rounds[k] += 1
            os.write(1, b"\n")
            time.sleep(rest)
        os.rmdir(d)
    except OSError as e:
        failures.append("thread %d, round %d: %s" % (k, rounds[k], e))


workers = [threading.Thread(target=work, args=(k,)) for k in range(threads)]
for w in workers:
    w.start()
for w in workers:
    w.join()
if failures:
    raise SystemExit("\n".join(failures))
