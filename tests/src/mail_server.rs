//! A real SMTP server (aiosmtpd) on loopback, which insists on TLS and a login. It refuses the recipient `gone@…`.

use std::collections::BTreeMap;
use std::fs;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::Deserialize;
use testbed::rig::Process;
use wire::UnixMicros;

use crate::scene::PATIENCE;

pub const MAIL_PASSWORD: &str = "the mail server's pa55word";
const USERNAME: &str = "holdfast";

#[derive(Clone, Copy, Debug)]
pub enum MailTls {
    StartTls,
    Implicit,
}

/// As Python's mail parser reads it.
#[derive(Clone, Debug, Deserialize)]
pub struct ReceivedMail {
    pub at_us: UnixMicros,
    /// Those whom the server has accepted.
    pub to: Vec<String>,
    /// The Message-ID, with its angle brackets.
    pub id: String,
    pub subject: String,
    pub text: String,
    pub html: String,
    /// Contents by file name.
    pub attachments: BTreeMap<String, String>,
}

/// Ends when it is dropped, and with the thread that started it.
pub struct MailServer {
    dir: PathBuf,
    address: SocketAddrV4,
    tls: &'static str,
    process: Option<Process>,
}

impl MailServer {
    /// With STARTTLS. Its files are in the folder `mail` below `dir`.
    pub fn start(dir: &Path) -> anyhow::Result<Self> {
        Self::start_with(dir, MailTls::StartTls)
    }

    pub fn start_with(dir: &Path, tls: MailTls) -> anyhow::Result<Self> {
        // An address of this process alone, so that no other test takes the port while the server is down.
        let [_, high, middle, low] = std::process::id().to_be_bytes();
        let (ip, dir) = (Ipv4Addr::new(127, high + 1, middle, low), dir.join("mail"));
        let made = rcgen::generate_simple_self_signed([ip.to_string()])?;
        fs::create_dir_all(&dir)?;
        for (name, text) in [
            ("server.py", include_str!("mail_server.py")),
            ("certificate.pem", made.cert.pem().as_str()),
            ("key.pem", made.signing_key.serialize_pem().as_str()),
            ("password", MAIL_PASSWORD),
            ("inbox.jsonl", ""),
            ("replies.json", "{}"),
            ("logins", ""),
        ] {
            fs::write(dir.join(name), text)?;
            fs::set_permissions(dir.join(name), fs::Permissions::from_mode(0o600))?;
        }
        let tls = match tls {
            MailTls::StartTls => "starttls",
            MailTls::Implicit => "implicit",
        };
        let mut server = Self { dir, address: SocketAddrV4::new(ip, 0), tls, process: None };
        server.restart()?;
        Ok(server)
    }

    /// `[mail]` for a hub node in this process's network namespace.
    pub fn section(&self) -> String {
        let (Self { address, tls, .. }, dir) = (self, self.dir.display());
        format!(
            "\n[mail]\nserver = \"{address}\"\ntls = \"{tls}\"\nca = \"{dir}/certificate.pem\"\n\
             from = \"Holdfast <holdfast@example.com>\"\nusername = \"{USERNAME}\"\npassword_file = \"{dir}/password\"\n"
        )
    }

    pub fn address(&self) -> SocketAddrV4 {
        self.address
    }

    /// The file with its certificate, which it has signed itself.
    pub fn certificate(&self) -> PathBuf {
        self.dir.join("certificate.pem")
    }

    pub fn stop(&mut self) -> anyhow::Result<()> {
        self.process.take().context("the mail server is not running")?.kill()
    }

    /// After [`Self::stop`], at the same address and with the mails so far.
    pub fn restart(&mut self) -> anyhow::Result<()> {
        let (dir, ip, port) = (self.dir.display(), self.address.ip(), self.address.port());
        let command = [
            "/usr/bin/python3".to_owned(),
            format!("{dir}/server.py"),
            format!("--dir={dir}"),
            format!("--address={ip}"),
            format!("--port={port}"),
            format!("--username={USERNAME}"),
            format!("--tls={}", self.tls),
        ];
        let mut process = Process::start("mail server", &command, None, &self.dir.join("server.log"))?;
        let line = process.await_line("listening on port", PATIENCE).context("run ops/setup.sh --tests")?;
        self.address.set_port(line.split_whitespace().last().unwrap_or_default().parse()?);
        self.process = Some(process);
        Ok(())
    }

    /// From now on it gives these replies instead of its own, or with `hang up` none. The stages are `greeting`, a command,
    /// `RCPT ADDRESS`, and `end` for the end of a mail. `confirm ADDRESS` delays the confirmation of a mail that it has
    /// already delivered: for some seconds, or with `hold` until the replies change.
    pub fn reply(&self, by_stage: &[(&str, &str)]) -> anyhow::Result<()> {
        let new = self.dir.join("replies.new");
        fs::write(&new, serde_json::to_vec(&BTreeMap::from_iter(by_stage.iter().copied()))?)?;
        Ok(fs::rename(new, self.dir.join("replies.json"))?)
    }

    /// How many were tried so far.
    pub fn logins(&self) -> anyhow::Result<usize> {
        Ok(fs::read_to_string(self.dir.join("logins"))?.lines().count())
    }

    pub fn mails_to(&self, address: &str) -> anyhow::Result<Vec<ReceivedMail>> {
        Ok(self.mails()?.into_iter().filter(|mail| mail.to.iter().any(|to| to == address)).collect())
    }

    /// All so far, oldest first.
    pub fn mails(&self) -> anyhow::Result<Vec<ReceivedMail>> {
        let inbox = fs::read_to_string(self.dir.join("inbox.jsonl"))?;
        let complete = inbox.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        complete.map(|line| Ok(serde_json::from_str(line)?)).collect()
    }
}
