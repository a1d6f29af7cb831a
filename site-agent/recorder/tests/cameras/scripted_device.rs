//! The device of `tests/testbed/camera/scripted_device.py`, as a child of the test. The end-to-end tests use it too.

use std::io::{BufRead, BufReader, Write};
use std::net::IpAddr;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Mutex;

use serde_json::{Value, json};

const SCRIPT: &str = include_str!("../../../../tests/testbed/camera/scripted_device.py");

/// It is killed when this is dropped.
pub(crate) struct ScriptedDevice {
    process: Mutex<(Child, BufReader<ChildStdout>)>,
    base: String,
}

impl ScriptedDevice {
    /// Starts it with these settings, in a network namespace if one is named.
    pub(crate) fn start(namespace: Option<&str>, address: IpAddr, settings: &Value) -> Self {
        let mut line = namespace.map_or_else(Vec::new, |name| vec!["ip", "netns", "exec", name]);
        line.extend(["/usr/bin/python3", "-c", SCRIPT]);
        let mut command = Command::new(line[0]);
        command.args(&line[1..]).arg(address.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().expect("start the device");
        let mut output = BufReader::new(child.stdout.take().expect("its output"));
        let mut port = String::new();
        output.read_line(&mut port).expect("its port");
        let device =
            Self { process: Mutex::new((child, output)), base: format!("rtsp://{address}:{}", port.trim()) };
        device.set(settings);
        device
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("{}/{path}", self.base)
    }

    /// Changes settings, and returns what it has seen.
    pub(crate) fn set(&self, settings: &Value) -> Value {
        let (child, output) = &mut *self.process.lock().expect("nothing panics with it");
        writeln!(child.stdin.as_mut().expect("its input"), "{settings}").expect("tell the device");
        let mut seen = String::new();
        output.read_line(&mut seen).expect("its answer");
        serde_json::from_str(&seen).expect("an answer in JSON")
    }

    pub(crate) fn seen(&self) -> Value {
        self.set(&json!({}))
    }

    /// The paths that a client plays.
    pub(crate) fn played_by(&self, client: IpAddr) -> Vec<String> {
        let seen = self.seen();
        let sessions = seen["playing"].as_array().into_iter().flatten().filter_map(Value::as_str);
        sessions
            .filter_map(|session| session.strip_prefix(&format!("{client} ")))
            .map(str::to_owned)
            .collect()
    }
}

impl Drop for ScriptedDevice {
    fn drop(&mut self) {
        if let Ok((child, _)) = self.process.get_mut() {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}
