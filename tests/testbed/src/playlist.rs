//! Reads HLS playlists as a player does.

/// The headers and segments that a playlist refers to, in its order, relative to its own address.
pub fn files(playlist: &str) -> Vec<&str> {
    playlist.lines().filter_map(file).collect()
}

fn file(line: &str) -> Option<&str> {
    match line.strip_prefix("#EXT-X-MAP:URI=\"") {
        Some(header) => header.strip_suffix('"'),
        None => Some(line).filter(|line| !line.is_empty() && !line.starts_with('#')),
    }
}
