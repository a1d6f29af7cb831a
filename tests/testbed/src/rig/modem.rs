//! Limits what a site sends, in the kernel, which takes almost no CPU time.

use anyhow::Context;
use serde_json::Value;

use super::net::{SITE_HTTP_PORT, run};

/// The queue of an ordinary modem.
const QUEUE_MS: u32 = 300;
/// How late the kernel's timer may be before the line loses some of its rate.
const BURST_MS: u32 = 4;
/// Two packets.
const BURST_BYTES_MIN: u32 = 3200;
/// Selects the sixteen ports around [`SITE_HTTP_PORT`].
const API_PORTS_MASK: u16 = 0xfff0;

/// A token bucket with a queue on a network device. The answers of a site's API bypass it, since only the rig asks for them.
pub struct Modem {
    namespace: String,
    device: &'static str,
    /// It never changes, since a queued packet that exceeds it would block the line for good.
    burst_bytes: u32,
}

impl Modem {
    /// Limits the device until [`Self::remove`]. The rate includes the headers of Ethernet, if the device has them.
    pub fn install(namespace: &str, device: &'static str, kbit: u32) -> anyhow::Result<Self> {
        let burst_bytes = (kbit / 8 * BURST_MS).max(BURST_BYTES_MIN);
        let modem = Self { namespace: namespace.to_owned(), device, burst_bytes };
        // The root only sorts packets, and its class limits nothing.
        modem.tc("qdisc add", "root handle 1: htb default 1")?;
        modem.tc("class add", "parent 1: classid 1:1 htb rate 10gbit burst 1mb cburst 1mb quantum 65536")?;
        let api = format!("match ip sport {} {API_PORTS_MASK:#x}", SITE_HTTP_PORT & API_PORTS_MASK);
        modem.tc(
            "filter add",
            &format!("parent 1: protocol ip u32 match ip protocol 6 0xff {api} flowid 1:0"),
        )?;
        modem.set_rate(kbit)?;
        Ok(modem)
    }

    /// Changes the rate, and keeps what is queued.
    pub fn set_rate(&self, kbit: u32) -> anyhow::Result<()> {
        let bucket = format!("tbf rate {kbit}kbit burst {} latency {QUEUE_MS}ms", self.burst_bytes);
        self.tc("qdisc replace", &format!("parent 1:1 handle 2: {bucket}")).map(drop)
    }

    /// The bytes that have passed, with their headers.
    pub fn sent_bytes(&self) -> anyhow::Result<u64> {
        let queues: Vec<Value> = serde_json::from_str(&self.tc("-json -statistics qdisc show", "")?)?;
        let bucket = queues.iter().find(|queue| queue["kind"] == "tbf");
        bucket.and_then(|bucket| bucket["bytes"].as_u64()).context("tc doesn't show the modem's bytes")
    }

    /// Gives the device its full speed again. What is queued is lost.
    pub fn remove(self) -> anyhow::Result<()> {
        self.tc("qdisc delete", "root").map(drop)
    }

    fn tc(&self, command: &str, arguments: &str) -> anyhow::Result<String> {
        let line = format!("-n {} {command} dev {} {arguments}", self.namespace, self.device);
        run("tc", &Vec::from_iter(line.split_whitespace()))
    }
}
