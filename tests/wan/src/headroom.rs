//! Measures this machine's forwarding capacity by flooding a pass-through path with full-size packets.

use std::net::UdpSocket;
use std::time::Duration;

use anyhow::Context;

use crate::clock;
use crate::end::End;
use crate::forward::Forwarder;
use crate::tun::MTU;

/// Length of the measurement.
const TIME: Duration = Duration::from_millis(500);

/// Size of the IP and UDP headers.
const HEADERS: usize = 28;

/// Returns packets per second from A to B. The forwarder must still have its initial path.
pub(crate) fn measure(a: &End, b: &End, a_to_b: &Forwarder) -> anyhow::Result<u64> {
    // Never read, but without it every packet would trigger an ICMP error.
    let sink = b.netns.inside(|| UdpSocket::bind((b.address, 0)))?.context("bind a socket at end B")?;
    let target = sink.local_addr().context("get the local address")?;
    let source = a.netns.inside(|| UdpSocket::bind((a.address, 0)))?.context("bind a socket at end A")?;
    source.connect(target).context("connect end A to end B")?;
    let payload = [0; MTU - HEADERS];
    let began = clock::now();
    while began.elapsed() < TIME {
        // Send errors from a full buffer are expected.
        let _ = source.send(&payload);
    }
    let took = began.elapsed().as_secs_f64();
    let report = a_to_b.report().context("the forwarding thread is gone")?;
    // Let the remaining packets drain before the real path is installed.
    std::thread::sleep(Duration::from_millis(20));
    Ok((report.packets_out as f64 / took) as u64)
}
