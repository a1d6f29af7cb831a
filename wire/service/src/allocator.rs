//! Settings of the system's allocator. Make them before the first thread starts.

/// Each attempt to connect has a QUIC endpoint with a receive buffer of a little more than this. On the heap, the attempts of one
/// outage would take over 100 MB and keep it. A buffer that is mapped on its own takes no memory until a packet arrives.
pub const BELOW_ENDPOINT_BUFFER_BYTES: i32 = 3_000_000;

/// For a program with a thread for each camera. By default glibc keeps a heap for each thread, each as large as it ever was,
/// and maps the buffer of each fragment anew.
pub fn share_one_heap() {
    #[cfg(target_env = "gnu")]
    set(libc::M_ARENA_MAX, 1);
    return_buffers_from(BELOW_ENDPOINT_BUFFER_BYTES);
}

/// Buffers of so many bytes go back to the system when they are freed. By default glibc raises that size up to 32 MiB, and
/// each thread's heap then keeps the largest buffers that it has seen.
#[cfg_attr(not(target_env = "gnu"), allow(unused_variables))]
pub fn return_buffers_from(bytes: i32) {
    #[cfg(target_env = "gnu")]
    for (setting, value) in [(libc::M_MMAP_THRESHOLD, bytes), (libc::M_TRIM_THRESHOLD, 2 * bytes)] {
        set(setting, value);
    }
}

/// An empty buffer that is about to be filled with megabytes. It asks for huge pages, since a page fault for every 4 KiB costs more
/// than the filling.
#[allow(unsafe_code)]
pub fn large_buffer(capacity: usize) -> Vec<u8> {
    const HUGE_PAGE_BYTES: usize = 2 << 20;
    let mut buffer = Vec::<u8>::with_capacity(capacity);
    let start = buffer.as_ptr().align_offset(HUGE_PAGE_BYTES).min(capacity);
    let whole = &mut buffer.spare_capacity_mut()[start..];
    let length = whole.len() - whole.len() % HUGE_PAGE_BYTES;
    if length > 0 {
        // SAFETY: the range lies within the buffer, and this advice changes no byte. A refusal only costs time.
        unsafe { libc::madvise(whole.as_mut_ptr().cast(), length, libc::MADV_HUGEPAGE) };
    }
    buffer
}

/// Gives free memory back to the system at every `interval`. By itself glibc gives back only the free end of a heap, so each heap
/// stays as large as it was at its busiest. A short interval costs page faults for the memory that is needed again.
#[allow(unsafe_code)]
#[cfg_attr(not(target_env = "gnu"), allow(unused_variables))]
pub fn keep_returning_free_memory(interval: std::time::Duration) {
    #[cfg(target_env = "gnu")]
    {
        let trim = move || {
            loop {
                std::thread::sleep(interval);
                // SAFETY: no memory is passed.
                unsafe { libc::malloc_trim(0) };
            }
        };
        // Without the thread the program merely takes more memory.
        let _ = std::thread::Builder::new().name("free-memory".into()).spawn(trim);
    }
}

#[cfg(target_env = "gnu")]
#[allow(unsafe_code)]
fn set(setting: i32, value: i32) {
    // SAFETY: no memory is passed.
    unsafe { libc::mallopt(setting, value) };
}
