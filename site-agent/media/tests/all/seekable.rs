//! A seekable file shows what the export in it shows, and any change around that export is found.

use std::io::{self, Seek, SeekFrom, Write};
use std::path::Path;

use bytes::Bytes;
use media::seekable::{SeekableWriter, Unwrapped, read_fragmented, wrap};
use media::*;

use crate::export::{export, two_sizes};
use crate::ffmpeg::{Clip, column, count_frames, path, run};
use crate::frames::*;

const EXPORT_AT: usize = 44;

fn unwrapped(file: &[u8]) -> Unwrapped<Vec<u8>> {
    read_fragmented(file, |export| {
        let mut bytes = Vec::new();
        export.read_to_end(&mut bytes).unwrap();
        bytes
    })
}

/// Each through a connection of its own, 30 s apart.
fn export_of(clips: &[&Clip]) -> Bytes {
    let (mut segmenter, mut outputs) = (segmenter(), Vec::new());
    for (number, clip) in (0..).zip(clips) {
        outputs.extend(clip.send(&mut segmenter, number * 30_000_000));
        outputs.extend(segmenter.cut());
    }
    export(&files(outputs), clips.iter().find_map(|clip| clip.audio.as_ref()))
}

fn made_up_export() -> Bytes {
    let mut segmenter = segmenter();
    let mut outputs = segmenter.connected(video_track(320), Some(alaw()));
    (0..60).for_each(|n| outputs.extend(tick(&mut segmenter, n, 25, 0)));
    outputs.extend(segmenter.cut());
    export(&files(outputs), Some(&alaw()))
}

/// The hashes of the decoded pictures.
fn pictures(file: &Path, before: &[&str], after: &[&str]) -> Vec<String> {
    let input = ["-xerror", "-i", path(file), "-an", "-fps_mode", "passthrough", "-noautoscale"];
    let printed = run("ffmpeg", &[before, &input, after, &["-f", "framemd5", "-"]].concat());
    let frames = printed.lines().filter(|line| !line.starts_with('#'));
    frames.map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
}

fn packets(file: &Path, stream: &str) -> Vec<String> {
    let entries = ["-show_entries", "packet=pts,size,flags,data_hash", "-show_data_hash", "crc32"];
    let arguments = [&["-select_streams", stream][..], &entries, &["-of", "csv=p=0", path(file)]];
    run("ffprobe", &arguments.concat()).lines().map(str::to_owned).collect()
}

/// `export` has 25 pictures a second.
fn assert_plays_and_seeks(export: &[u8], seconds: usize) {
    let dir = tempfile::tempdir().unwrap();
    let (fragmented, seekable) = (dir.path().join("fragmented.mp4"), dir.path().join("seekable.mp4"));
    std::fs::write(&fragmented, export).unwrap();
    std::fs::write(&seekable, wrap(export).unwrap()).unwrap();
    assert_eq!(packets(&seekable, "a:0"), packets(&fragmented, "a:0"));
    let mut times = column(&seekable, "v:0", "packet=pts");
    times.sort_unstable();
    assert_eq!(times, Vec::from_iter((0..).step_by(3600).take(25 * seconds)));
    let all = pictures(&fragmented, &[], &[]);
    assert_eq!(pictures(&seekable, &[], &[]), all);
    for frame in [13, all.len() / 2, all.len() - 4] {
        let start = format!("{}ms", frame * 40);
        assert_eq!(
            pictures(&seekable, &["-ss", &start], &["-frames:v", "3"]),
            all[frame..frame + 3],
            "at {start}"
        );
    }
}

#[test]
fn ffmpeg_seeks_across_gaps_and_sizes() {
    for codec in [VideoCodec::H264, VideoCodec::H265] {
        let (files, clip) = two_sizes(codec);
        assert_plays_and_seeks(&export(&files, clip.audio.as_ref()), 17);
    }
}

#[test]
fn ffmpeg_seeks_among_b_frames() {
    for codec in [VideoCodec::H264, VideoCodec::H265] {
        let clip = Clip::new(codec, (160, 120), 3, 2).with_g711(AudioCodec::Ulaw, 2, 3);
        assert_plays_and_seeks(&export_of(&[&clip, &clip]), 6);
    }
}

#[test]
fn sound_that_begins_late_and_pauses_keeps_its_time() {
    let silent = Clip::new(VideoCodec::H264, (160, 120), 2, 0);
    for sounding in [silent.clone().with_aac(2), silent.clone().with_g711(AudioCodec::Alaw, 1, 2)] {
        assert_plays_and_seeks(&export_of(&[&silent, &sounding, &silent, &sounding]), 8);
    }
}

#[test]
fn the_export_comes_out_as_it_went_in_however_it_was_written() {
    let export = made_up_export();
    let whole = wrap(&export).unwrap();
    for piece_bytes in [1, 7, 8, 1000] {
        let mut file = Vec::new();
        let mut writer = SeekableWriter::begin(io::Cursor::new(&mut file)).unwrap();
        export.chunks(piece_bytes).for_each(|piece| writer.write_all(piece).unwrap());
        assert_eq!(writer.finish().unwrap(), whole.len() as u64);
        assert!(file == whole, "in pieces of {piece_bytes}");
    }
    for (file, seekable) in [(&whole[..], true), (&export[..], false)] {
        let found = unwrapped(file);
        assert_eq!((found.checked == export, found.seekable, found.problem), (true, seekable, None));
    }
    assert_eq!(read_fragmented(whole.as_slice(), |_| ()).problem, None, "a check may stop reading");
}

#[test]
fn no_byte_around_the_export_can_be_changed_added_or_removed() {
    let export = made_up_export();
    let file = wrap(&export).unwrap();
    let is_noticed = |file: &[u8]| {
        let found = unwrapped(file);
        found.problem.is_some() || !found.seekable
    };
    for at in (0..EXPORT_AT).chain(EXPORT_AT + export.len()..file.len()) {
        let mut changed = file.clone();
        changed[at] ^= 1;
        assert!(is_noticed(&changed), "byte {at} is changed");
        assert!(is_noticed(&file[..at]), "the file ends at {at}");
    }
    assert!(is_noticed(&[&file[..], &boxed(b"free", &[])].concat()));
}

#[test]
fn what_is_no_whole_export_is_refused() {
    let export = made_up_export();
    let header = &export[..read::Header::parse_export(&export).unwrap().data.len()];
    for bytes in
        [&[][..], b"<html>not found</html>", header, &export[header.len()..], &export[..export.len() - 1]]
    {
        assert_eq!(wrap(bytes).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}

/// Doesn't store large writes, which must be zeros.
struct SparseFile(std::fs::File);

impl Write for SparseFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.len() < 1 << 20 {
            return self.0.write(bytes);
        }
        self.0.seek_relative(i64::try_from(bytes.len()).unwrap()).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Seek for SparseFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.seek(to)
    }
}

#[test]
fn samples_beyond_4_gib_are_found() {
    const PADDING_BYTES: u32 = 128 << 20;
    let export = export_of(&[&Clip::new(VideoCodec::H264, (160, 120), 2, 0)]);
    let last_fragment = export.windows(4).rposition(|kind| kind == b"moof").unwrap() - 4;
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut writer = SeekableWriter::begin(SparseFile(file.reopen().unwrap())).unwrap();
    writer.write_all(&export[..last_fragment]).unwrap();
    let zeros = vec![0; PADDING_BYTES as usize - 8];
    for _ in 0..33 {
        for part in [&PADDING_BYTES.to_be_bytes()[..], b"free", &zeros] {
            writer.write_all(part).unwrap();
        }
    }
    writer.write_all(&export[last_fragment..]).unwrap();
    assert_eq!(writer.finish().unwrap(), file.as_file().metadata().unwrap().len());
    assert!(column(file.path(), "v:0", "packet=pos")[25] > 1 << 32);
    assert_eq!(count_frames(file.path(), "v:0"), 50);
}

#[test]
fn an_index_of_more_than_256_mib_is_refused_before_the_export_ends() {
    const FRAMES: u32 = 100_000;
    let words = |words: &[u32]| Vec::from_iter(words.iter().flat_map(|word| word.to_be_bytes()));
    // Keyframes that differ from their neighbours in everything take 24 bytes each.
    let rows = (0..FRAMES).flat_map(|frame| [1 + frame % 2, 0, 0x0200_0000, frame % 2]);
    let trun = boxed(b"trun", &words(&Vec::from_iter([0x0100_0f01, FRAMES, 0].into_iter().chain(rows))));
    let tfhd = boxed(b"tfhd", &words(&[0x02_0020, 1, 0]));
    let moof = |number: u32| {
        let tfdt = boxed(b"tfdt", &words(&[0x0100_0000, 0, number * FRAMES / 2 * 3]));
        let traf = boxed(b"traf", &[&tfhd[..], &tfdt, &trun].concat());
        boxed(b"moof", &[boxed(b"mfhd", &words(&[0, number])), traf].concat())
    };
    let mut writer = SeekableWriter::begin(io::empty()).unwrap();
    writer.write_all(&read::Header::parse_export(&made_up_export()).unwrap().data).unwrap();
    let refusal = (0..200).find_map(|number| Some((number, writer.write_all(&moof(number)).err()?)));
    let (number, error) = refusal.unwrap();
    assert_eq!(number, (256 << 20) / (24 * FRAMES));
    assert!(error.to_string().contains("export less at once"), "{error}");
}
