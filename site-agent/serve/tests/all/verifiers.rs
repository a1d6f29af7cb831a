//! Every file in these tests goes through both verifiers, that of `holdfast verify` and the offline page, which must agree.

use std::cell::RefCell;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};

use media::proof::{Report, Trust};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tempfile::TempDir;

const DRIVER: &str = include_str!("verifiers.js");

/// What is entered into the page besides the video.
#[derive(Clone, Default, Serialize)]
pub(crate) struct Form {
    /// The content of the file.
    pub(crate) ca: Option<Vec<u8>>,
    pub(crate) fingerprints: String,
    pub(crate) keys: String,
    pub(crate) is_never_stolen: bool,
    /// As in a browser that offers no WebCrypto.
    pub(crate) without_cryptography: bool,
}

impl Form {
    pub(crate) fn of(trust: &Trust) -> Self {
        Self {
            ca: trust.authority.as_ref().map(|authority| authority.to_pem().into_bytes()),
            fingerprints: lines(&trust.fingerprints),
            keys: lines(&trust.recorder_keys),
            is_never_stolen: trust.is_never_stolen,
            without_cryptography: false,
        }
    }
}

fn lines(values: &[impl ToString]) -> String {
    values.iter().map(|value| value.to_string() + "\n").collect()
}

#[derive(Debug, Deserialize)]
pub(crate) struct Shown {
    /// Null if the form was refused.
    pub(crate) report: Value,
    /// It begins with the verdict's heading, or is the reason for the refusal.
    pub(crate) words: String,
}

/// The page's script, running in Node.js.
struct Page {
    node: Child,
    folder: TempDir,
}

impl Page {
    fn start() -> Self {
        let (_, script) = serve::VERIFIER_PAGE.split_once("<script>").unwrap();
        let (script, _) = script.split_once("</script>").unwrap();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("page.cjs");
        std::fs::write(&path, format!("{script}{DRIVER}")).unwrap();
        let node = Command::new("node").arg(path).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        Self { node: node.expect("start node"), folder }
    }

    fn verify(&mut self, bytes: &[u8], form: &Form) -> Shown {
        let (video, mut request) = (self.folder.path().join("video.mp4"), json!(form));
        std::fs::write(&video, bytes).unwrap();
        request["video"] = json!(video);
        self.node.stdin.as_mut().unwrap().write_all(format!("{request}\n").as_bytes()).unwrap();
        let mut line = String::new();
        BufReader::new(self.node.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        // Closes its input, at which it exits.
        let _ = self.node.wait();
    }
}

/// The page alone.
pub(crate) fn show(bytes: &[u8], form: &Form) -> Shown {
    thread_local!(static PAGE: RefCell<Page> = RefCell::new(Page::start()));
    PAGE.with_borrow_mut(|page| page.verify(bytes, form))
}

#[track_caller]
pub(crate) fn verify_export(file: impl Read) -> Report {
    verify_export_with(file, &Trust::default())
}

/// Verdicts and findings must be the same, and for an intact file the whole reports.
#[track_caller]
pub(crate) fn verify_export_with(mut file: impl Read, trust: &Trust) -> Report {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).unwrap();
    let report = media::proof::verify_export_with(bytes.as_slice(), trust);
    let (command, page) = (json!(report), show(&bytes, &Form::of(trust)).report);
    for key in ["verdict", "findings", "intact"] {
        assert_eq!(
            page[key], command[key],
            "the page found {}, the command {:?}",
            page["problems"], report.problems
        );
    }
    if report.ok {
        assert_eq!(page, command);
    }
    report
}
