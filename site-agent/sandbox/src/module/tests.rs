use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};

use super::*;
use crate::decoder::tests::forbid;

const PATIENCE: Duration = Duration::from_secs(120);
const ATTEMPT: &str = r#"
import os, sys, socket, signal, resource, mmap, subprocess, tempfile, threading, fcntl
def attempt(name, action):
    try: action(); print(name)
    except PermissionError: pass
"#;

fn program(path: &str, script: &str) -> Program {
    Program {
        path: path.into(),
        arguments: vec!["-c".into(), script.into()],
        environment: Vec::new(),
        read: Vec::new(),
        has_scratch: true,
        limits: Limits { memory_bytes: 64 << 20, cpu_percent: 100 },
    }
}

fn python(script: &str) -> Program {
    program("/usr/bin/python3", &format!("{ATTEMPT}{script}"))
}

/// Of a program that succeeds without complaint.
async fn output((mut confined, mut pipes): (Confined, Pipes)) -> String {
    let (mut output, mut errors) = (String::new(), String::new());
    let (read, _, status) = tokio::join!(
        pipes.output.read_to_string(&mut output),
        pipes.errors.read_to_string(&mut errors),
        confined.wait()
    );
    assert!(read.is_ok() && status.unwrap().success() && errors.is_empty(), "{output}{errors}");
    output
}

async fn excess(program: Program) -> String {
    let (mut confined, _pipes) = Confined::start(program).unwrap();
    let status = tokio::time::timeout(PATIENCE, confined.wait()).await.unwrap().unwrap();
    assert_eq!(status.signal(), Some(libc::SIGKILL));
    confined.excess().unwrap()
}

#[tokio::test]
async fn it_reads_its_folders_and_writes_only_temporary_files() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("own")).unwrap();
    for name in ["own/model", "key"] {
        fs::write(dir.path().join(name), "content").unwrap();
    }
    let script = format!(
        r#"
os.chdir({:?})
attempt("model", lambda: open("own/model").read())
attempt("key", lambda: open("key").read())
attempt("list", lambda: os.listdir("."))
attempt("write", lambda: open("own/model", "a"))
attempt("create", lambda: open("own/new", "w"))
attempt("empty", lambda: os.open("own/model", os.O_RDONLY | os.O_TRUNC))
attempt("truncate", lambda: os.truncate("key", 0))
attempt("delete", lambda: os.unlink("key"))
attempt("chmod", lambda: os.chmod("key", 0o777))
attempt("touch", lambda: os.utime("key"))
attempt("null", lambda: open("/dev/null", "w").write("x"))
attempt("random", lambda: open("/dev/urandom", "rb").read(1))
attempt("temporary", lambda: tempfile.TemporaryDirectory().cleanup())
attempt("ffmpeg", lambda: subprocess.run("ffmpeg -v error -f lavfi -i color=d=0.1 -f null -".split(), check=True))
attempt("thread", lambda: threading.Thread().start())
print(os.environ["TMPDIR"])
"#,
        dir.path()
    );
    let said =
        output(Confined::start(Program { read: vec![dir.path().join("own")], ..python(&script) }).unwrap())
            .await;
    let mut said: Vec<_> = said.lines().collect();
    let scratch = Path::new(said.pop().unwrap());
    assert_eq!(said, ["model", "null", "random", "temporary", "ffmpeg", "thread"]);
    assert_ne!(fs::metadata(dir.path().join("key")).unwrap().permissions().mode() & 0o777, 0o777);
    until(|| !scratch.exists()).await;
}

#[tokio::test]
async fn it_reaches_neither_the_network_nor_the_daemon_even_on_an_old_kernel_without_namespaces() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let script = format!(
        r#"
daemon = os.getppid()
attempt("connect", lambda: socket.socket().connect(("127.0.0.1", {})))
attempt("datagrams", lambda: socket.socketpair(type=socket.SOCK_DGRAM))
attempt("pair", socket.socketpair)
attempt("signal", lambda: os.kill(daemon, signal.SIGCONT))
attempt("owner", lambda: fcntl.fcntl(0, fcntl.F_SETOWN, daemon))
attempt("environment", lambda: open(f"/proc/{{daemon}}/environ").read())
attempt("memory", lambda: open(f"/proc/{{daemon}}/mem"))
attempt("limits", lambda: resource.prlimit(daemon, resource.RLIMIT_CORE))
attempt("priority", lambda: os.setpriority(os.PRIO_PROCESS, 0, 19))
attempt("leave", lambda: subprocess.run("true", start_new_session=True))
attempt("group", lambda: os.setpgid(0, 0))
attempt("shared", lambda: mmap.mmap(-1, 4096))
attempt("hidden", lambda: os.memfd_create("x"))
"#,
        listener.local_addr().unwrap().port()
    );
    assert_eq!(output(Confined::start(python(&script)).unwrap()).await, "pair\n");
    forbid(&[libc::SYS_unshare]);
    assert_eq!(output(Confined::start_with(python(&script), false).unwrap()).await, "pair\n");
}

#[test]
fn what_the_machine_does_not_allow_is_reported() {
    assert_eq!(find_gaps(), None);
    forbid(&[libc::SYS_landlock_create_ruleset]);
    assert!(find_gaps().is_some_and(|gaps| gaps.contains("files") && !gaps.contains("network")));
    forbid(&[libc::SYS_seccomp]);
    assert!(find_gaps().unwrap().contains("network"));
}

async fn until(is_done: impl Fn() -> bool) {
    let done = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(PATIENCE, done).await.unwrap();
}

/// The fields of `/proc/PID/stat` from the state on; none if it is gone.
fn stat(process: &str) -> Vec<String> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat")).unwrap_or_default();
    stat.rsplit(')').next().unwrap().split_whitespace().map(str::to_owned).collect()
}

#[tokio::test]
async fn closing_the_daemons_files_kills_even_a_grandchild() {
    let (mut confined, pipes) =
        Confined::start(program("/bin/sh", "(sleep 600 & echo $!); sleep 600")).unwrap();
    let grandchild = BufReader::new(pipes.output).lines().next_line().await.unwrap().unwrap();
    // As if it had been forked while the group's priority was lowered.
    // SAFETY: no memory is passed.
    unsafe { libc::setpriority(libc::PRIO_PROCESS, grandchild.parse().unwrap(), 0) };
    until(|| stat(&grandchild)[16] == "19").await;
    assert_eq!(fs::read_to_string(format!("/proc/{grandchild}/oom_score_adj")).unwrap(), "1000\n");
    confined._lifeline = Lifeline::new().unwrap();
    until(|| stat(&grandchild).first().is_none_or(|state| state == "Z")).await;
}

#[tokio::test]
async fn limits_count_for_all_its_processes_together() {
    let two = "os.fork()\nkept = b'x' * (40 << 20)\nsignal.pause()";
    assert!(excess(python(two)).await.contains("memory_mb is 64"));
    let many = "for n in $(seq 40); do sleep 600 & done; wait";
    assert!(excess(program("/bin/sh", many)).await.contains("32 processes"));
    let files = "named = [open(f'{os.environ[\"TMPDIR\"]}/{n}', 'wb') for n in range(3)]\n\
                 files = named + [tempfile.TemporaryFile() for n in range(3)]\n\
                 for file in files: file.write(bytes(3 << 20))\nsignal.pause()";
    assert!(excess(python(files)).await.contains("temporary files"));
}

#[tokio::test]
async fn a_busy_child_is_paused_and_continued() {
    let busy = program("/bin/sh", "while :; do :; done & echo $!; wait");
    let (_confined, pipes) =
        Confined::start(Program { limits: Limits { cpu_percent: 2, ..busy.limits }, ..busy }).unwrap();
    let child = BufReader::new(pipes.output).lines().next_line().await.unwrap().unwrap();
    until(|| stat(&child)[0] == "T").await;
    until(|| stat(&child)[0] == "R").await;
}
