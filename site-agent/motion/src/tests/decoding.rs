use std::io::Cursor;
use std::process::Command;

use crate::program::decode;
use crate::watcher::{Line, Watcher};
use crate::{Settings, State, relay};

/// Six seconds, with a keyframe every two and a fragment every half.
fn video(fps: u32, encoder: &str) -> Vec<u8> {
    let source = format!("testsrc2=size=160x96:rate={fps}:duration=6");
    encode(&format!("{source} -c:v {encoder} -g {} -sc_threshold 0", 2 * fps))
}

fn encode(source_and_options: &str) -> Vec<u8> {
    let line = format!(
        "-v error -f lavfi -i {source_and_options} -threads 1 -movflags frag_keyframe+empty_moov+default_base_moof \
         -frag_duration 500000 -f mp4 -"
    );
    let made = Command::new("ffmpeg").args(line.split(' ')).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    made.stdout
}

fn pictures(video: &[u8], fragments_a_decoder: u32) -> Result<Vec<(u64, Vec<u8>)>, String> {
    let mut pictures = Vec::new();
    decode(Cursor::new(video.to_vec()), fragments_a_decoder, |at_ms, picture| {
        pictures.push((at_ms, picture.to_vec()));
        Ok(())
    })?;
    Ok(pictures)
}

#[test]
fn five_pictures_a_second_are_picked_and_none_is_doubled() {
    for (fps, encoder, step_ms) in
        [(25, "libx264 -bf 0", 200), (2, "libx264 -bf 0", 500), (10, "libx265 -bf 0", 200)]
    {
        let times: Vec<_> =
            pictures(&video(fps, encoder), 100).unwrap().iter().map(|picture| picture.0).collect();
        assert_eq!(times, (0..6000).step_by(step_ms).collect::<Vec<_>>(), "{encoder} at {fps}");
    }
}

#[test]
fn a_change_of_decoder_changes_no_picture_and_no_time() {
    let video = video(10, "libx264 -bf 0");
    let mut pieces = 0;
    let count = || {
        pieces += 1;
        Ok(std::io::sink())
    };
    relay(&video[..], 1, count).unwrap();
    assert_eq!(pieces, 3);
    assert!(pictures(&video, 1).unwrap() == pictures(&video, 100).unwrap());
}

#[test]
fn what_is_no_video_is_an_error() {
    assert_eq!(
        pictures(b"this is no video", 1).unwrap_err(),
        "can't decode the video: it is no fragmented MP4"
    );
    assert!(pictures(b"\0\0\0\x08free", 1).unwrap_err().starts_with("ffmpeg failed"));
}

#[test]
fn noise_through_an_encoder_with_rare_keyframes_is_no_movement() {
    let still = "testsrc2=size=384x216:rate=10,loop=-1:1,noise=alls=20:allf=t";
    let video = encode(&format!("{still} -t 15 -c:v libx264 -preset veryfast -bf 0 -g 150 -b:v 120k"));
    let mut watcher = Watcher::new(&Settings::default(), State::default());
    let look = |(at_ms, picture): (u64, Vec<u8>)| watcher.look(at_ms, picture[..].try_into().unwrap());
    let mut lines: Vec<_> = pictures(&video, 100).unwrap().into_iter().flat_map(look).collect();
    assert_eq!(lines.last(), Some(&Line::Seen { seen: 14 }));
    lines.retain(|line| matches!(line, Line::Lasts { .. }));
    assert_eq!(lines, []);
}
