//! Fuzz targets for what the built-in module reads.

pub(crate) fn state(input: &[u8]) -> bool {
    let Ok(state) = motion::State::read(&String::from_utf8_lossy(input)) else { return false };
    assert_eq!(motion::State::read(&state.text()), Ok(state));
    true
}

pub(crate) fn video(input: &[u8]) -> bool {
    motion::relay(input, 1, || Ok(std::io::sink())).is_ok()
}
