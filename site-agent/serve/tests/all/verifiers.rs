//! Every file in these tests goes through both verifiers, that of `holdfast verify` and the offline page, which must agree.

use std::cell::RefCell;
use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Command, Stdio};

use media::proof::Report;
use serde_json::{Value, json};

/// Answers each line with a path by a line with that file's report.
const DRIVER: &str = "(async () => {
  for await (const path of require('readline').createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await verifyExport(new Blob([require('fs').readFileSync(path)]))));
  }
})();";

/// The page's script, running in Node.js.
struct Page(Child);

impl Page {
    fn start() -> Self {
        let (_, script) = serve::VERIFIER_PAGE.split_once("<script>").unwrap();
        let (script, _) = script.split_once("</script>").unwrap();
        let mut node = Command::new("node");
        node.args(["--eval", &format!("{script}{DRIVER}")]).stdin(Stdio::piped()).stdout(Stdio::piped());
        Self(node.spawn().expect("start node: run ops/setup.sh --tests"))
    }

    fn verify(&mut self, bytes: &[u8]) -> Value {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(bytes).unwrap();
        writeln!(self.0.stdin.as_mut().unwrap(), "{}", file.path().display()).unwrap();
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        // Closes its input, at which it exits.
        let _ = self.0.wait();
    }
}

/// The verdicts must be the same, and for a genuine file the whole reports.
#[track_caller]
pub(crate) fn verify_export(mut file: impl Read) -> Report {
    thread_local!(static PAGE: RefCell<Page> = RefCell::new(Page::start()));
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).unwrap();
    let report = media::proof::verify_export(bytes.as_slice());
    let page = PAGE.with_borrow_mut(|page| page.verify(&bytes));
    assert_eq!(
        page["ok"], report.ok,
        "the page found {}, the command {:?}",
        page["problems"], report.problems
    );
    if report.ok {
        assert_eq!(page, json!(report));
    }
    report
}
