//! The alternatives: rsync over ssh and rclone over SFTP, both to one OpenSSH server with throwaway keys. They copy the
//! same files as Holdfast, but on a WAN they don't have to sync them to disk.

use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use testbed::rig::{Process, wait_until};

use super::case::{Contender, Times};
use super::line::{self, Line};
use super::watch::{ContenderSamples, watch};
use crate::cpu::tree;

const SSH_PORT: u16 = 2222;
const START: Duration = Duration::from_secs(10);

/// A server's and a user's key, and a server's configuration.
pub(crate) struct Ssh {
    dir: PathBuf,
    server: SocketAddrV4,
}

impl Ssh {
    /// Creates the keys and the configuration in `dir`.
    pub(crate) fn make(dir: &Path, server: Ipv4Addr) -> anyhow::Result<Self> {
        Self::make_at(dir, SocketAddrV4::new(server, SSH_PORT))
    }

    pub(crate) fn make_at(dir: &Path, server: SocketAddrV4) -> anyhow::Result<Self> {
        for program in ["/usr/sbin/sshd", "/usr/bin/ssh-keygen", "/usr/bin/rsync", "/usr/bin/rclone"] {
            ensure!(Path::new(program).exists(), "{program} is missing: run ops/setup.sh --bench");
        }
        let dir = dir.join("ssh");
        fs::create_dir_all(&dir).context("make a folder for keys")?;
        for key in ["host", "user"] {
            let mut keygen = Command::new("ssh-keygen");
            keygen.args(["-q", "-t", "ed25519", "-N", "", "-C", "holdfast-bench", "-f"]).arg(dir.join(key));
            ensure!(keygen.status().context("start ssh-keygen")?.success(), "ssh-keygen failed");
        }
        let public = |key: &str| {
            fs::read_to_string(dir.join(format!("{key}.pub"))).context("read the key that was made")
        };
        let write = |name: &str, text: &str| fs::write(dir.join(name), text).context("write ssh's files");
        write("authorized_keys", &public("user")?)?;
        write("known_hosts", &format!("[{}]:{} {}", server.ip(), server.port(), public("host")?))?;
        write("sshd_config", &server_config(&dir, server))?;
        // sshd's privilege separation directory, normally created by its service.
        fs::create_dir_all("/run/sshd").context("make /run/sshd")?;
        Ok(Self { dir, server })
    }

    pub(crate) fn start(&self, namespace: Option<&str>) -> anyhow::Result<Process> {
        let config = self.dir.join("sshd_config");
        let command: Vec<String> =
            ["/usr/sbin/sshd", "-D", "-e", "-f", &text(&config)].map(String::from).into();
        let log = self.dir.join("sshd.log");
        let mut sshd = Process::start("sshd", &command, namespace, &log)?;
        sshd.await_line("Server listening", START)?;
        Ok(sshd)
    }

    fn client(&self) -> String {
        let (key, hosts) = (text(&self.dir.join("user")), text(&self.dir.join("known_hosts")));
        let port = self.server.port();
        format!(
            "ssh -F none -i {key} -p {port} -o UserKnownHostsFile={hosts} -o StrictHostKeyChecking=yes \
             -o BatchMode=yes -o Compression=no"
        )
    }

    /// `ssh -L`
    pub(crate) fn forward(&self, ports: &str) -> Vec<String> {
        format!("{} -v -N -L {ports} root@{}", self.client(), self.server.ip())
            .split(' ')
            .map(String::from)
            .collect()
    }

    pub(crate) fn rsync(&self, from: &Path, to: &Path) -> Vec<String> {
        let (from, to) = (format!("{}/", text(from)), format!("root@{}:{}/", self.server.ip(), text(to)));
        ["rsync", "-r", "--whole-file", "--no-compress", "-e", &self.client(), &from, &to]
            .map(String::from)
            .into()
    }

    /// Disables hash checks, which would cost a round trip per file.
    pub(crate) fn rclone(&self, from: &Path, to: &Path) -> Vec<String> {
        let (key, hosts) = (text(&self.dir.join("user")), text(&self.dir.join("known_hosts")));
        let port = self.server.port().to_string();
        let hub = self.server.ip().to_string();
        let to = format!(":sftp:{}", text(to));
        let from = text(from);
        let options = [
            ("--config", "/dev/null"),
            ("--sftp-host", &hub),
            ("--sftp-port", &port),
            ("--sftp-user", "root"),
            ("--sftp-key-file", &key),
            ("--sftp-known-hosts-file", &hosts),
        ];
        let mut command = vec!["rclone".to_owned(), "copy".to_owned(), from, to];
        command
            .extend(options.iter().flat_map(|(option, value)| [(*option).to_owned(), (*value).to_owned()]));
        command.push("--sftp-disable-hashcheck".to_owned());
        command
    }

    /// Measures a peer copying `files` over a link.
    pub(crate) fn run(
        &self,
        contender: Contender,
        line: &Line,
        times: &Times,
        files: &Path,
    ) -> anyhow::Result<ContenderSamples> {
        let target =
            tempfile::Builder::new().prefix("copy-").tempdir_in(&self.dir).context("make a folder")?;
        let (command, tcp) = match contender {
            Contender::RsyncCubic => (self.rsync(files, target.path()), "cubic"),
            Contender::RsyncBbr => (self.rsync(files, target.path()), "bbr"),
            Contender::RcloneCubic => (self.rclone(files, target.path()), "cubic"),
            Contender::RcloneBbr => (self.rclone(files, target.path()), "bbr"),
            Contender::Ours => bail!("ours is no peer"),
        };
        line.set_tcp(tcp)?;
        let sshd = self.start(Some(&line::name(&line.hub)))?;
        let log = self.dir.join(format!("{}.log", contender.key()));
        let sender = Process::start("sender", &command, Some(&line::name(&line.site)), &log)?;
        let programs = [("sender", sender.id()), ("receiver", sshd.id())];
        let watched = watch(line, times, &programs, || bytes_below(target.path()));
        let used = line.tcp()?;
        Self::end(sender, sshd);
        let watched = watched.with_context(|| format!("see {}", log.display()))?;
        ensure!(
            !used.is_empty() && used.iter().all(|used| used == tcp),
            "its connections use {used:?} and not {tcp}; see {}",
            log.display()
        );
        Ok(watched)
    }

    /// Kills the sender and all it started, lets the server's sessions notice, then ends the server.
    pub(crate) fn end(sender: Process, sshd: Process) {
        kill_tree(sender.id());
        drop(sender);
        let alone = || Ok(tree(sshd.id()).len() == 1);
        if wait_until("the server's sessions have ended", START, alone).is_err() {
            kill_tree(sshd.id());
        }
    }
}

fn kill_tree(root: u32) {
    for process in tree(root) {
        // The process may have exited already.
        let _ = Command::new("kill").args(["-KILL", &process.to_string()]).stderr(Stdio::null()).status();
    }
}

/// Sessions get a home of their own, so that the start-up files of root's shell don't count against the peers.
fn server_config(dir: &Path, server: SocketAddrV4) -> String {
    let file = |name: &str| text(&dir.join(name));
    format!(
        "ListenAddress {server}\nHostKey {}\nAuthorizedKeysFile {}\nPidFile none\n\
         PermitRootLogin prohibit-password\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n\
         UsePAM no\nStrictModes no\nMaxStartups 100\nUseDNS no\nCompression no\n\
         SetEnv HOME={}\nSubsystem sftp internal-sftp\n",
        file("host"),
        file("authorized_keys"),
        text(dir)
    )
}

/// The total size of all files, including incomplete ones.
pub(crate) fn bytes_below(folder: &Path) -> anyhow::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(folder).context("list what has arrived")?.flatten() {
        // A file that was just renamed is counted at the next poll.
        let Ok(about) = entry.metadata() else { continue };
        bytes += if about.is_dir() { bytes_below(&entry.path())? } else { about.len() };
    }
    Ok(bytes)
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partly_copied_files_count_as_received() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("deep")).unwrap();
        fs::write(dir.path().join("deep/.1.mp4.Xk3f"), [0; 70]).unwrap();
        fs::write(dir.path().join("2.mp4"), [0; 30]).unwrap();
        assert_eq!(bytes_below(dir.path()).unwrap(), 100);
    }
}
