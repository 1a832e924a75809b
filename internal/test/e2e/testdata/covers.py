"""covers.py ADDRESS [GATEWAY_PID GATEWAY_COMMAND...]: two machines check each other's locks in the working directory.

The first one has its gateway as arguments, and the second connects to its ADDRESS. A file that both
have wanted gets no covers for a while, nor does a machine whose cover was in the way. So each case
takes a new file, and waits until the first machine gets covers.
"""
import fcntl, os, socket, sqlite3, struct, subprocess, sys, tempfile, time, urllib.request
from fcntl import LOCK_EX, LOCK_NB, LOCK_SH, LOCK_UN

first = len(sys.argv) > 2
os.environ["PWD"] = "/"  # a new gateway must not look at its own mount


def connect():
    if first:
        return socket.create_server(("", 7000)).accept()[0]
    while True:
        try:
            return socket.create_connection((sys.argv[1], 7000))
        except ConnectionRefusedError:
            time.sleep(0.1)


link = connect()
link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def meet():
    link.send(b".")
    assert link.recv(1), "the other machine has failed"


def agreements():
    lines = urllib.request.urlopen("http://127.0.0.1:12080/metrics").read().decode().splitlines()
    count = dict(line.split() for line in lines if line.startswith(("bfsd_client_calls_started_total", "bfsd_client_reads_total")))
    return float(count["bfsd_client_calls_started_total"]) - float(count["bfsd_client_reads_total"])


def locks_from_memory():
    with tempfile.NamedTemporaryFile(dir=".") as f:
        before = agreements()
        for _ in range(10):
            fcntl.lockf(f, LOCK_EX)
            fcntl.lockf(f, LOCK_UN)
        return agreements() - before < 20


def await_covers():
    deadline = time.monotonic() + 60
    while not locks_from_memory():
        assert time.monotonic() < deadline, "the gateway gets no covers"
        time.sleep(1)


def new(name):
    if first:
        await_covers()
        with open(name, "w") as f:
            f.write("%08d" % 0)
    meet()
    fd = os.open(name, os.O_RDWR)
    meet()
    return fd


def gets(fd, how, length=0, start=0):
    try:
        fcntl.lockf(fd, how | LOCK_NB, length, start)
    except BlockingIOError:
        return False
    return True


def holder(fd):
    asked = struct.pack("hhqqi", fcntl.F_WRLCK, 0, 0, 0, 0)
    kind, _, start, length, _ = struct.unpack("hhqqi", fcntl.fcntl(fd, fcntl.F_GETLK, asked))
    return None if kind == fcntl.F_UNLCK else (start, length)


def released(i):
    fd = new(f"released{i}")
    if first:
        assert gets(fd, LOCK_EX)
        fcntl.lockf(fd, LOCK_UN)
    meet()
    if not first:
        assert holder(fd) is None if i % 2 else gets(fd, LOCK_EX), "a released lock is refused"
    return fd


def ranges(i):
    fd = new(f"ranges{i}")
    if first:
        assert gets(fd, LOCK_SH, 10, 0) and gets(fd, LOCK_EX, 10, 40) and gets(fd, LOCK_EX, 5, 60)
        fcntl.lockf(fd, LOCK_UN, 5, 60)
    meet()
    checks = [
        lambda: holder(fd) == (0, 10),
        lambda: gets(fd, LOCK_EX, 5, 60),
        lambda: not gets(fd, LOCK_EX, 1, 5),
        lambda: not gets(fd, LOCK_SH, 1, 45),
        lambda: gets(fd, LOCK_SH, 1, 5),
    ]
    assert first or all(check() for check in checks[i:] + checks[:i]), "the ranges are wrong"
    return fd


def readers(i):
    fd = new(f"readers{i}")
    assert gets(fd, LOCK_SH), "readers exclude each other"
    meet()
    assert not gets(fd, LOCK_EX), "a writer passes a reader"
    return fd


def counter(i):
    fd = new(f"counter{i}")
    child = os.fork()
    for _ in range(10):
        fcntl.lockf(fd, LOCK_EX)
        os.pwrite(fd, b"%08d" % (int(os.pread(fd, 8, 0)) + 1), 0)
        fcntl.lockf(fd, LOCK_UN)
    if child == 0:
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
    meet()
    fcntl.lockf(fd, LOCK_SH)
    assert int(os.pread(fd, 8, 0)) == 40, "increments are lost"
    return fd


def database():
    if first:
        await_covers()
        sqlite3.connect("db").execute("create table t (a)").connection.close()
    meet()
    db = sqlite3.connect("db", timeout=100)
    for i in range(15):
        db.execute("insert into t values (?)", (i,))
        db.commit()
        db.execute("select count(*) from t").fetchall()
    meet()
    assert db.execute("select count(*) from t").fetchall() == [(30,)], "rows are lost"
    assert db.execute("pragma integrity_check").fetchall() == [("ok",)]
    db.close()


gateway = int(sys.argv[2]) if first else 0


def killed(unlocks):
    """The gateway dies right after a lock, or right after its release."""
    global gateway
    fd = new(f"killed{unlocks}")
    if first:
        assert gets(fd, LOCK_EX, 8)
        if unlocks:
            fcntl.lockf(fd, LOCK_UN)
        os.kill(gateway, 9)
    meet()
    if first:
        while has_threads(gateway):
            time.sleep(0.05)
        gateway = subprocess.Popen(sys.argv[3:], cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).pid
        os.statvfs(".")  # the answer tells the kernel to reclaim
        if not unlocks:
            os.pwrite(fd, b"%08d" % 7, 0)
            os.fsync(fd)
    else:
        assert gets(fd, LOCK_EX, 8) == unlocks, "the lock is wrong after a kill"
        assert gets(fd, LOCK_EX, 8, 100), "free bytes are refused after a kill"
    meet()
    if first:
        fcntl.lockf(fd, LOCK_UN)
    meet()
    assert first or gets(fd, LOCK_EX) and int(os.pread(fd, 8, 0)) == (0 if unlocks else 7)
    return fd


def has_threads(pid):
    try:
        return any("State:\tZ" not in open(f"/proc/{pid}/task/{t}/status").read() for t in os.listdir(f"/proc/{pid}/task"))
    except (FileNotFoundError, ProcessLookupError):
        return os.path.exists(f"/proc/{pid}")


def run(case, argument):
    print(case.__name__, argument, time.strftime("%X"))
    fd = case(argument)
    meet()
    os.close(fd)


for case in released, ranges, readers, counter:
    for i in range(4):
        run(case, i)
database()
run(killed, False)
run(killed, True)
meet()
