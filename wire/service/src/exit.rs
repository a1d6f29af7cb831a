//! Ends a process without running the destructors of RocksDB's globals.
//!
//! Threads that wait for disks are never joined, so one may still use or close a database while the process ends. It would
//! abort on a mutex that has been destroyed. The destructors write nothing that a database needs.

/// From now on `exit` skips the destructors that are registered so far, and keeps its status.
///
/// Call it after opening a database, since RocksDB creates some globals only then.
#[allow(unsafe_code)]
pub fn skip_destructors() {
    #[cfg(target_env = "gnu")]
    {
        use std::ffi::{c_int, c_void};

        unsafe extern "C" {
            fn on_exit(handler: extern "C" fn(c_int, *mut c_void), argument: *mut c_void) -> c_int;
        }
        extern "C" fn end(status: c_int, _: *mut c_void) {
            // SAFETY: it takes no pointer and doesn't return. Rust has flushed its output before it calls `exit`.
            unsafe { libc::_exit(status) }
        }
        // SAFETY: the handler lives as long as the program, and ignores its argument. The last one registered runs first.
        unsafe { on_exit(end, std::ptr::null_mut()) };
    }
}
