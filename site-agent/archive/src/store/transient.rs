//! Temporary errors, such as too many open files or too little memory. They say nothing about the file.

use std::io;
use std::time::Duration;

/// The number of attempts, and the first wait, which doubles each time: 3 s in total.
const ATTEMPTS: u32 = 6;
const FIRST_WAIT: Duration = Duration::from_millis(100);

/// Could the same call succeed later?
pub fn is_transient(error: &io::Error) -> bool {
    let codes = [libc::EMFILE, libc::ENFILE, libc::ENOMEM, libc::EAGAIN, libc::EINTR];
    error.raw_os_error().is_some_and(|code| codes.contains(&code))
}

/// Repeats the call, with pauses, while it fails with a temporary error.
pub fn retry_transient<T>(mut call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut wait = FIRST_WAIT;
    for _ in 1..ATTEMPTS {
        match call() {
            Err(error) if is_transient(&error) => std::thread::sleep(wait),
            done => return done,
        }
        wait *= 2;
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
