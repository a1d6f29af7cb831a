//! What a module writes to its standard output.

use modules::STATE_BYTES_MAX;
use modules::lines::LineReader;

/// However the output is cut into pieces, it has the same lines, and those that pass are within the limits.
pub(crate) fn read(input: &[u8]) -> bool {
    let now = wire::clock::now();
    let lines_of = |piece_bytes: usize| {
        let (mut reader, mut lines) = (LineReader::new(now), Vec::new());
        let read =
            input.chunks(piece_bytes).try_for_each(|piece| reader.read(piece, now, |line| lines.push(line)));
        read.ok().map(|()| lines)
    };
    let (Some(lines), Some(in_pieces)) = (lines_of(usize::MAX), lines_of(7)) else { return false };
    assert_eq!(lines, in_pieces);
    for line in lines.iter().flatten() {
        assert!(
            line.state.as_ref().is_none_or(|state| state.len() <= STATE_BYTES_MAX && !state.contains('\0'))
        );
        assert!(line.event.as_ref().is_none_or(|event| event.details.check().is_ok()));
    }
    !lines.is_empty() && lines.iter().all(Result::is_ok)
}
