//! Settings of the system's allocator.

/// For a program with a thread for each camera. By default glibc keeps a heap for each thread, each as large as it ever was,
/// and maps the buffer of each fragment anew. Call it before the first thread starts.
#[allow(unsafe_code)]
pub fn share_one_heap() {
    #[cfg(target_env = "gnu")]
    for (setting, value) in
        [(libc::M_ARENA_MAX, 1), (libc::M_MMAP_THRESHOLD, 4 << 20), (libc::M_TRIM_THRESHOLD, 8 << 20)]
    {
        // SAFETY: no memory is passed.
        unsafe { libc::mallopt(setting, value) };
    }
}
