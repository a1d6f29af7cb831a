//! Temporary errors, such as too many open files or too little memory. They say nothing about the file.

use std::io;
use std::time::Duration;

use wire::backoff::Backoff;

/// The waits before these retries take 3 s in total.
const RETRIES: u32 = 5;
const WAIT: Backoff = Backoff::new(Duration::from_millis(100), Duration::MAX);

/// Could the same call succeed later?
pub fn is_transient(error: &io::Error) -> bool {
    let codes = [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::EAGAIN, libc::EINTR];
    error.raw_os_error().is_some_and(|code| codes.contains(&code))
}

/// Repeats the call, with pauses, while it fails with a temporary error.
pub fn retry_transient<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for failures in 0..RETRIES {
        match call() {
            Err(error) if is_transient(&error) => std::thread::sleep(WAIT.after(failures)),
            done => return done,
        }
    }
    call()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_transient_errors_are_retried() {
        let mut errors = vec![libc::EINTR, libc::EMFILE];
        let done =
            retry_transient(|| errors.pop().map_or(Ok(7), |code| Err(io::Error::from_raw_os_error(code))));
        assert_eq!(done.unwrap(), 7);
        let mut calls = 0;
        let done: io::Result<()> = retry_transient(|| {
            calls += 1;
            Err(io::Error::from_raw_os_error(libc::EIO))
        });
        assert!(done.is_err() && calls == 1);
    }
}
