//! A site's camera configuration round-trips to the hub.

use recorder::recording::camera::AllowedAddresses;
use recorder::settings::{Drills, StandbyConfig, StandbyStream, Tier};
use wire::proto;

use super::{SiteConfig, load_site_with_env};

fn config() -> SiteConfig {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("site.toml");
    let text = "[site]\nid = \"shop-1\"\n[standby]\ntier = \"cold\"\n[[camera]]\nid = \"till-1\"\n\
                priority = 7\nsingle_session = true\nonvif = \"http://10.0.0.5:8080/onvif/device_service\"\n\
                [[camera.stream]]\nname = \"main\"\n\
                url = \"rtsp://10.0.0.5/one\"\nusername = \"viewer\"\npassword = \"s3cret\"\n\
                quirks = [\"teardown=always\", \"max_timestamp_jump_s=9\"]\nrate_mbit = 2.5\n\
                [[camera.stream]]\nname = \"sub\"\nurl = \"rtsp://10.0.0.5/two\"\ntransport = \"udp\"\n";
    std::fs::write(&file, text).unwrap();
    load_site_with_env(&file, std::iter::empty()).unwrap().0
}

#[test]
fn the_camera_configuration_round_trips_to_the_hub() {
    let config = config();
    let mut accepted = StandbyConfig::from_proto(&config.site.id, &config.for_standbys(4)).unwrap();
    assert_eq!(
        accepted.cameras[0].addresses,
        AllowedAddresses::none(),
        "who reads it says where they may be"
    );
    accepted.cameras[0].addresses = AllowedAddresses::Any;
    accepted.cameras[0].devices = config.cameras[0].devices.clone();
    for (told, own) in accepted.cameras[0].streams.iter_mut().zip(&config.cameras[0].streams) {
        assert_eq!(told.facts(), own.facts());
        (told.knowledge, told.is_rate_stated) = (own.knowledge.clone(), own.is_rate_stated);
    }
    assert_eq!(format!("{:?}", accepted.cameras), format!("{:?}", config.cameras));
    assert_eq!(accepted.cameras[0].streams[0].credentials, config.cameras[0].streams[0].credentials);
    assert_eq!((accepted.revision, accepted.tier), (4, Tier::Cold));
    assert_eq!((accepted.segment, accepted.fragment), (config.archive.segment, config.archive.fragment));
}

#[test]
fn a_sub_stream_standby_receives_no_other_streams() {
    let mut config = config();
    config.standby.stream = StandbyStream::Sub;
    let message = |config: &SiteConfig| {
        let accepted = StandbyConfig::from_proto(&config.site.id, &config.for_standbys(1)).unwrap();
        let streams = accepted.cameras[0].streams.iter();
        streams.map(|stream| stream.id.stream().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(message(&config), ["sub"]);
    config.cameras[0].streams.truncate(1);
    assert_eq!(message(&config), ["main"], "it has no other");
    config.standby.stream = StandbyStream::Main;
    assert_eq!(message(&config), ["main"]);
}

#[test]
fn drill_permissions_round_trip_and_default_to_allowed() {
    let mut config = config();
    for drills in [Drills::All, Drills::Shadow, Drills::None] {
        config.standby.drills = drills;
        let message = config.for_standbys(1);
        assert_eq!(message.drills.is_empty(), drills == Drills::All, "as from an earlier version");
        assert_eq!(StandbyConfig::from_proto(&config.site.id, &message).unwrap().drills, drills);
    }
}

#[test]
fn a_password_is_never_printed() {
    let config = config();
    let message = config.for_standbys(1);
    let accepted = StandbyConfig::from_proto(&config.site.id, &message).unwrap();
    assert!(!format!("{message:?} {accepted:?}").contains("s3cret"));
}

#[test]
fn an_invalid_standby_configuration_is_refused() {
    let (config, good) = (config(), config().for_standbys(1));
    let refused = |change: &dyn Fn(&mut proto::Configuration)| {
        let mut message = good.clone();
        change(&mut message);
        StandbyConfig::from_proto(&config.site.id, &message).unwrap_err().what
    };
    refused(&|message| message.segment_ms = 0);
    refused(&|message| message.cameras[0].id = "../etc".to_owned());
    refused(&|message| message.cameras[0].streams.clear());
    refused(&|message| message.cameras.push(message.cameras[0].clone()));
    refused(&|message| message.cameras[0].streams[1].name = "main".to_owned());
    refused(&|message| message.cameras[0].onvif = "http://10.0.0.6/onvif/device_service".to_owned());
    let what =
        refused(&|message| message.cameras[0].streams[0].url = "rtsp://me:s3cret@10.0.0.5/one".to_owned());
    assert!(!what.contains("s3cret"), "{what}");
}
