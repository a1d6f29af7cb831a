//! Sets the size of a socket's kernel buffers.
//!
//! The machine's limit (`net.core.rmem_max`, often 208 KiB) applies, unless the daemon runs as root or with
//! CAP_NET_ADMIN. Smaller buffers than requested are not an error.

use std::io;
use std::os::fd::AsRawFd;
use std::sync::Once;

use socket2::Socket;

/// Smaller buffers lose packets after a few milliseconds at 1 Gbit/s, which is logged.
const ENOUGH: usize = 1 << 20;

/// Requests buffers of `bytes` for both directions.
pub(super) fn grow(socket: &Socket, bytes: usize) {
    let wanted = libc::c_int::try_from(bytes).unwrap_or(libc::c_int::MAX);
    let received =
        force(socket, libc::SO_RCVBUFFORCE, wanted).or_else(|_| socket.set_recv_buffer_size(bytes));
    let sent = force(socket, libc::SO_SNDBUFFORCE, wanted).or_else(|_| socket.set_send_buffer_size(bytes));
    let error = received.and(sent).err().map(tracing::field::display);
    let (received, sent) = granted(socket);
    tracing::debug!(asked = bytes, received, sent, error, "set the size of the UDP buffers");
    if received.min(sent) < ENOUGH.min(bytes) {
        static ONCE: Once = Once::new();
        ONCE.call_once(|| {
            tracing::info!(
                asked = bytes,
                received,
                sent,
                "the UDP buffers are small, so fast links may drop packets: raise net.core.rmem_max and \
                net.core.wmem_max, or give the daemon CAP_NET_ADMIN"
            );
        });
    }
}

/// The actual sizes for receiving and sending. The kernel doubles them for its own bookkeeping and reports
/// the doubled value.
fn granted(socket: &Socket) -> (usize, usize) {
    (socket.recv_buffer_size().unwrap_or(0) / 2, socket.send_buffer_size().unwrap_or(0) / 2)
}

#[allow(unsafe_code)]
fn force(socket: &Socket, option: libc::c_int, bytes: libc::c_int) -> io::Result<()> {
    let length = libc::socklen_t::try_from(size_of_val(&bytes)).unwrap_or(0);
    // SAFETY: the descriptor belongs to the socket, and the kernel reads one int from the address of one.
    let done = unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, option, (&raw const bytes).cast(), length)
    };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Type};

    use super::*;

    fn limit() -> usize {
        let text = std::fs::read_to_string("/proc/sys/net/core/rmem_max").unwrap();
        text.trim().parse().unwrap()
    }

    #[test]
    fn a_privileged_process_exceeds_the_system_buffer_limit() {
        let socket = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
        let beyond = limit() + 4096;
        // Without the right to do so this tests the fall-back: the limit, and no failure.
        let allowed = force(&socket, libc::SO_RCVBUFFORCE, libc::c_int::try_from(beyond).unwrap()).is_ok();
        grow(&socket, beyond);
        assert_eq!(granted(&socket).0, if allowed { beyond } else { limit() });
    }
}
