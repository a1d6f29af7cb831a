use media::{ArrivalTime, VideoCodec};
use wire::TimeRange;

use super::*;

fn ms(ms: i64) -> UnixMicros {
    UnixMicros(1_700_000_000_000_000 + ms * 1_000)
}

fn content(number: i64) -> Bytes {
    number.to_be_bytes().to_vec().into()
}

/// Picture `n` was taken at `n` × 100 ms, and every tenth is a keyframe. The card claims that it was `late_ms` later.
fn card(numbers: impl IntoIterator<Item = i64>, late_ms: i64) -> Vec<Picture> {
    let (sample_entry, rfc6381) = (Bytes::new(), String::new());
    let track = Arc::new(VideoTrack { codec: VideoCodec::Mjpeg, sample_entry, rfc6381, width: 1, height: 1 });
    let picture = |n: i64| Picture {
        time: ms(n * 100 + late_ms),
        track: track.clone(),
        frame: VideoFrame {
            pts_90k: 0,
            rtp: 0,
            key: n % 10 == 0,
            data: content(n),
            arrival: ArrivalTime { wall: UnixMicros(0), boot_us: 0 },
            sender_report: None,
        },
        follows_loss: false,
    };
    numbers.into_iter().map(picture).collect()
}

fn recorded(numbers: impl IntoIterator<Item = i64>) -> Vec<Landmark> {
    let landmark = |n: i64| Landmark {
        hash: picture_hash(VideoCodec::Mjpeg, &content(n)),
        time: ms(n * 100),
        time_error: Duration::from_millis(100),
    };
    numbers.into_iter().map(landmark).collect()
}

fn piece(from_ms: i64, to_ms: i64) -> Piece {
    let clock_error = Duration::from_millis(200);
    Piece {
        period: TimeRange::new(ms(from_ms), ms(to_ms)),
        clock_error,
        continues: false,
        is_continued: false,
        deleted_until: None,
    }
}

#[test]
fn pictures_that_were_recorded_live_give_the_exact_time_and_both_edges_overlap() {
    let placed = place(&piece(5_000, 15_000), &card(0..200, 700), &recorded([30, 40, 150, 160])).unwrap();
    assert_eq!((placed.shift_us, placed.time_error.as_millis()), (-700_000, 900));
    assert_eq!(placed.runs, [Run { pictures: 30..170, end: ms(17_000) }]);
}

#[test]
fn the_stated_error_covers_the_delay_of_the_live_pictures_however_long_or_hidden() {
    for (late_ms, stated_ms) in [(0, 500), (-150, 500), (-1_500, 1_700)] {
        let placed = place(&piece(5_000, 15_000), &card(0..200, late_ms), &recorded([30, 160])).unwrap();
        assert_eq!(placed.time_error.as_millis(), stated_ms);
    }
}

#[test]
fn a_stall_of_the_live_stream_does_not_hide_that_the_card_is_ahead() {
    let mut live = recorded([30, 40, 60]);
    live[2].time = ms(15_000);
    let ahead = place(&piece(5_000, 15_000), &card(0..200, 10_000), &live).unwrap();
    assert_eq!((ahead.shift_us, ahead.time_error.as_millis()), (-1_000_000, 9_100));
    let right = place(&piece(5_000, 15_000), &card(0..200, 0), &live).unwrap();
    assert_eq!((right.shift_us, right.time_error.as_millis()), (0, 500));
}

#[test]
fn nothing_of_deleted_time_is_stored() {
    let after = |from_ms, to_ms| Piece { deleted_until: Some(ms(from_ms)), ..piece(from_ms, to_ms) };
    assert_eq!(place(&after(5_300, 15_000), &card(0..200, 0), &[]).unwrap().runs[0].pictures.start, 60);
    assert_eq!(place(&after(5_300, 6_000), &card(0..200, 0), &[]).unwrap().runs, []);
}

#[test]
fn another_encoding_is_placed_by_the_clocks_with_their_error() {
    let placed = place(&piece(5_000, 15_000), &card(0..200, 0), &recorded([-30, -20])).unwrap();
    assert_eq!((placed.shift_us, placed.time_error.as_millis()), (0, 700));
    assert_eq!(placed.runs, [Run { pictures: 30..168, end: ms(16_800) }]);
}

#[test]
fn wrong_times_are_refused() {
    let older = place(&piece(25_000, 35_000), &card(0..200, 20_000), &recorded([30, 40, 240]));
    assert!(older.unwrap_err().contains("differ by 20 s"));
    let backwards = place(&piece(5_000, 15_000), &card((0..100).chain(50..200), 0), &[]);
    assert!(backwards.unwrap_err().contains("go back by 4 s"));
}

#[test]
fn a_still_scene_is_not_taken_for_a_lie() {
    let mut still = card(200..400, 0);
    still.iter_mut().for_each(|picture| picture.frame.data = content(7));
    assert_eq!(place(&piece(25_000, 35_000), &still, &recorded([7])).unwrap().shift_us, 0);
}

#[test]
fn pieces_of_a_long_gap_meet_at_a_keyframe() {
    let first = Piece { is_continued: true, ..piece(5_000, 15_000) };
    let runs = place(&first, &card(0..185, 0), &recorded([40])).unwrap().runs;
    assert_eq!(runs, [Run { pictures: 30..180, end: ms(18_000) }]);
    let second = Piece { continues: true, ..piece(18_000, 25_000) };
    let runs = place(&second, &card(140..290, 300), &recorded([160, 170])).unwrap().runs;
    assert_eq!(runs[0].pictures.start, 180 - 140);
}

#[test]
fn a_hole_on_the_card_stays_a_gap_and_its_edges_are_not_stored_again() {
    let holed = card((0..80).chain(115..200), 0);
    let runs = place(&piece(5_000, 15_000), &holed, &recorded([40])).unwrap().runs;
    let after_hole = Run { pictures: 85..131, end: ms(16_600) };
    assert_eq!(runs, [Run { pictures: 30..80, end: ms(7_900) }, after_hole]);
    assert_eq!(place(&piece(7_900, 12_000), &holed, &recorded([70, 120])).unwrap().runs, []);
    assert_eq!(place(&piece(7_900, 12_000), &[], &[]).unwrap().runs, []);
}

#[test]
fn the_error_of_an_old_comparison_includes_drift() {
    let error = Piece::clock_error(Duration::from_millis(50), ms(86_400_000), ms(0));
    assert_eq!(error.as_millis(), 50 + 1_728);
}
