//! Each packing that RFC 3640 and RFC 6416 allow for AAC.

use retina::codec::{Depacketizer, ParametersRef};

use super::super::bits::tests::bytes;
use super::super::rtp::tests::packet;
use super::super::sdp::Description;
use super::*;

/// AAC-LC, 16 kHz, mono.
const CONFIG: &str = "00010 1000 0001 000";
const A: &str = "10100001";
const B: &str = "10110010 10110010";

fn media(map: &str, parameters: &str) -> Media {
    Description::parse(&format!("m=audio 0 RTP/AVP 97\na=rtpmap:97 {map}\na=fmtp:97 {parameters}"))
        .tracks
        .remove(0)
}

fn generic(parameters: &str) -> Sound {
    Sound::new(&media("MPEG4-GENERIC/16000", &format!("config=1408; {parameters}"))).unwrap()
}

/// From timestamp, marker and bits of each packet to timestamp and data of each frame.
fn frames(sound: &mut Sound, packets: &[(u32, bool, &str)]) -> Vec<(i64, Vec<u8>)> {
    let mut frames = Vec::new();
    for &(timestamp, mark, bits) in packets {
        for item in
            sound.push(&Packet { mark, ..packet(0, timestamp, &bytes(bits)) }, timestamp.into()).unwrap()
        {
            if let SoundItem::Frame { timestamp, data } = item {
                frames.push((timestamp, data.to_vec()));
            }
        }
    }
    frames
}

fn a_and_b() -> Vec<(i64, Vec<u8>)> {
    vec![(0, bytes(A)), (1024, bytes(B))]
}

#[test]
fn every_layout_of_headers_gives_the_same_units() {
    for (parameters, headers) in [
        (
            "mode=AAC-hbr;SizeLength=13;IndexLength=3;IndexDeltaLength=3",
            "00000000 00100000 0000000000001 000 0000000000010 000",
        ),
        ("mode=AAC-hbr", "00000000 00100000 0000000000001 000 0000000000010 000"),
        (
            "mode=AAC-lbr;sizelength=6;indexlength=2;indexdeltalength=2",
            "00000000 00010000 000001 00 000010 00",
        ),
        ("mode=AAC-hbr;sizelength=13", "00000000 00011010 0000000000001 0000000000010 000000"),
        (
            "mode=generic;sizelength=4;ctsdeltalength=3;dtsdeltalength=2;randomaccessindication=1;streamstateindication=2",
            "00000000 00010111 0001 0 1 11 1 00  0010 1 101 0 1 00  0",
        ),
        (
            "mode=generic;sizelength=4;auxiliarydatasizelength=5",
            "00000000 00001000 0001 0010  00110 111111 00000",
        ),
    ] {
        let sent = [(0, true, &format!("{headers} {A} {B}")[..])];
        assert_eq!(frames(&mut generic(parameters), &sent), a_and_b(), "{parameters}");
    }
}

#[test]
fn units_need_no_headers_if_their_size_is_constant_or_each_has_its_packets() {
    assert_eq!(
        frames(&mut generic("mode=generic;constantsize=1"), &[(0, true, B)]),
        [(0, vec![0xb2]), (1024, vec![0xb2])]
    );
    let sent = [(0, true, A), (1024, false, &B[..8]), (1024, true, &B[..8])];
    assert_eq!(frames(&mut generic("mode=generic"), &sent), a_and_b());
}

#[test]
fn fragments_are_joined_and_a_whole_unit_needs_no_marker() {
    let (whole, half) = (
        format!("00000000 00010000 0000000000001 000 {A}"),
        format!("00000000 00010000 0000000000010 000 {}", &B[..8]),
    );
    let mut sound = generic("mode=AAC-hbr");
    assert_eq!(
        frames(&mut sound, &[(0, false, &whole), (1024, false, &half), (1024, true, &half)]),
        a_and_b()
    );
    assert_eq!(frames(&mut sound, &[(2048, false, &half)]), []);
    let after_a_loss = Packet { lost: 1, ..packet(0, 2048, &bytes(&half)) };
    assert!(sound.push(&after_a_loss, 2048).unwrap_err().contains("isn't as long"));
}

#[test]
fn interleaved_units_are_put_in_order() {
    let pair = |first: u8| format!("00000000 00010000 000001 00 000001 01 {first:08b} {:08b}", first + 2);
    let sent = [0, 1, 4, 5].map(|first| (u32::from(first) * 1024, pair(first)));
    let sent = sent.each_ref().map(|(timestamp, bits)| (*timestamp, true, &bits[..]));
    let expected: Vec<_> = (0..7).map(|number| (i64::from(number) * 1024, vec![number])).collect();
    assert_eq!(frames(&mut generic("mode=AAC-lbr;maxDisplacement=1024"), &sent), expected);
}

fn adts(rate_index: &str, has_checksum: bool, unit: &str) -> String {
    let (absent, checksum) = if has_checksum { (0, "11001100 11001100") } else { (1, "") };
    let length = 7 + bytes(checksum).len() + bytes(unit).len();
    format!(
        "111111111111 0 00 {absent} 01 {rate_index} 0 001 0000 {length:013b} 11111111111 00 {checksum} {unit}"
    )
}

#[test]
fn adts_headers_are_removed_wherever_they_are() {
    let (a, b) = (adts("1000", false, A), adts("1000", true, B));
    for sent in [
        format!("00000000 00100000 {:013b} 000 {:013b} 000 {a} {b}", 8, 11),
        format!("00000000 00010000 {:013b} 000 {a} {b}", 19),
        format!("{a} {b}"),
    ] {
        assert_eq!(frames(&mut generic("mode=AAC-hbr"), &[(0, true, &sent)]), a_and_b());
    }
}

#[test]
fn adts_headers_correct_a_description_that_is_wrong_or_has_no_configuration() {
    for parameters in ["mode=AAC-hbr;config=1408", "mode=AAC-hbr;config=", "mode=AAC-hbr"] {
        let mut sound = Sound::new(&media("MPEG4-GENERIC/8000", parameters)).unwrap();
        let mut push = || sound.push(&packet(0, 0, &bytes(&adts("1011", false, A))), 0).unwrap();
        let [SoundItem::Track(track), SoundItem::Frame { .. }] = &push()[..] else { panic!("{parameters}") };
        assert_eq!((track.clock_rate, push().len()), (8000, 1));
    }
}

#[test]
fn latm_is_read_with_its_configuration_in_the_description() {
    let elements = format!("00000001 {A} 00000010 {B}");
    for parameters in [
        "cpresent=0;config=400028103fc0",
        "cpresent=0;config=40002810",
        "config=400028103fc0",
        "cpresent=0;config=410028103fc0", // two units in an element
    ] {
        let mut sound = Sound::new(&media("MP4A-LATM/16000", parameters)).unwrap();
        assert_eq!(sound.track(), generic("").track(), "{parameters}");
        assert_eq!(frames(&mut sound, &[(0, true, &elements)]), a_and_b(), "{parameters}");
    }
}

#[test]
fn latm_is_read_with_its_configuration_in_the_stream() {
    for (multiplex, other_data) in [
        (format!("0 1 000000 0000 000 {CONFIG} 000 11111111 0 0"), ""),
        (format!("0 1 000000 0000 000 {CONFIG} 000 11111111 1 0 00000011 1 10101010"), "111"),
        (
            format!("1 0 00 11111111 1 000000 0000 000 00 00010000 {CONFIG} 000 11111111 1 00 00000010 0"),
            "11",
        ),
    ] {
        let mut sound = Sound::new(&media("MP4A-LATM/16000", "cpresent=1")).unwrap();
        let (first, second) =
            (format!("0 {multiplex} 00000001 {A} {other_data}"), format!("1 00000010 {B} {other_data}"));
        assert!(sound.push(&packet(0, 0, &bytes(&second)), 0).unwrap_err().contains("hasn't been sent"));
        assert_eq!(frames(&mut sound, &[(0, true, &first), (1024, true, &second)]), a_and_b(), "{multiplex}");
        assert_eq!(sound.track(), generic("").track());
    }
}

#[test]
fn latm_may_be_fragmented_and_stamped_with_90_khz() {
    let mut sound = Sound::new(&media("MP4A-LATM/90000", "cpresent=0;config=400028103fc0")).unwrap();
    let (begin, rest) =
        (format!("11111111 00000001 {}", A.repeat(200)), format!("{} 00000010 {B}", A.repeat(56)));
    assert_eq!(
        frames(&mut sound, &[(0, false, &begin), (0, true, &rest)]),
        [(0, vec![0xa1; 256]), (5760, bytes(B))]
    );
    assert_eq!((sound.clock_rate().get(), sound.rate()), (90_000, 16_000));
}

#[test]
fn every_kind_of_aac_gets_its_rate_channels_and_frame_length() {
    let program = "0000 01 0011 0010 0000 0000 01 000 0000 0 0 0 00000 10000 0000 00000000 00000000";
    for (config, expected) in [
        ("00010 0000 0010 100", (96_000, 2, 960, "mp4a.40.2")),
        ("00010 1111 000000000011000000111001 0110 000", (12_345, 6, 1024, "mp4a.40.2")),
        ("00101 0110 0010 0011 00010 000", (24_000, 2, 1024, "mp4a.40.5")),
        ("11101 0110 0001 0011 00010 000", (24_000, 1, 1024, "mp4a.40.29")),
        ("10111 0011 0001 100 00", (48_000, 1, 480, "mp4a.40.23")),
        ("11111 000111 0011 0001 0 000 0 0000 00", (48_000, 1, 512, "mp4a.40.39")),
        (&format!("00010 0011 0000 000 {program}"), (48_000, 4, 1024, "mp4a.40.2")),
    ] {
        let found = Config::of(&bytes(config)).unwrap();
        let track = found.track();
        assert_eq!((track.clock_rate, track.channels, found.frame_length(), &track.rfc6381[..]), expected);
    }
}

#[test]
fn what_cannot_be_recorded_is_named() {
    let why = |map, parameters| Sound::new(&media(map, parameters)).err().unwrap();
    assert!(why("MPEG4-GENERIC/16000", "mode=CELP-cbr;config=440E00").contains("type 8, which isn't AAC"));
    assert!(why("MP4A-LATM/16000", "cpresent=0;config=401028103fc0").contains("several programs or layers"));
    assert!(why("MP4A-LATM/16000", "cpresent=0").contains("configuration is missing"));
    assert_eq!(
        ["G726-32/8000", "AAL2-G726-16/8000", "L16/16000"].map(|map| name(&media(map, ""))),
        ["G.726-32", "AAL2-G.726-16", "L16"]
    );
}

/// Earlier releases have recorded retina's.
#[test]
fn the_sample_entry_of_aac_stays_as_it_was() {
    for (config, rate) in [("1408", 16_000), ("119056e500", 48_000), ("1588", 8000)] {
        let parameters =
            format!("mode=AAC-hbr;sizelength=13;indexlength=3;indexdeltalength=3;config={config}");
        let retina = Depacketizer::new("audio", "mpeg4-generic", rate, None, Some(&parameters)).unwrap();
        let Some(ParametersRef::Audio(theirs)) = retina.parameters() else { panic!("no parameters") };
        let ours = Sound::new(&media("MPEG4-GENERIC", &parameters)).unwrap().track().unwrap();
        let sample_entry = theirs.mp4_sample_entry().build().unwrap().into();
        assert_eq!(ours.codec, AudioCodec::Aac { sample_entry, frame_length: 1024 });
    }
}

#[test]
fn an_opus_packet_is_a_frame_that_says_how_long_it_is() {
    let mut sound = Sound::new(&media("opus/48000/2", "")).unwrap();
    assert_eq!(frames(&mut sound, &[(960, false, B)]), [(960, bytes(B))]);
    let packets = ["00001 0 00", "00011 0 01", "01100 1 10", "11100 0 11 00000101"];
    assert_eq!(packets.map(|bits| sound.track().unwrap().duration_of(&bytes(bits))), [960, 5760, 960, 600]);
}
