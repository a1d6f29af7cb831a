//! What a site does with the orders of a hub that it doesn't trust. Debian's `minisign` signs the packages.

use std::fs;
use std::process::Command;
use std::time::Duration;

use update::{InstallerStatus, Places};
use wire::proto::{OfferedPackage, UpdateOffer, UpdateOrder, UpdateReport, UpdateStage as Stage};

use super::download::{Conditions, Download, INSTALLER_START_MAX, UNASKED_MAX};

const FREE_LINE: Conditions = Conditions { is_on_first_line: true, rate: None, reserve_bytes: 0 };
const PACKAGE: &[u8] = b"the bytes of a package";

struct Site {
    dir: tempfile::TempDir,
    places: Places,
    download: Download,
}

impl Site {
    /// With a pinned key, and version 0.4.0-1 for amd64.
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let places = Places::of(&dir.path().join("site.toml"));
        let installed = "package=holdfast-site version=0.4.0-1 architecture=amd64".parse().unwrap();
        fs::create_dir(&places.installer).unwrap();
        fs::write(
            places.status_file(),
            serde_json::to_vec(&InstallerStatus { installed, last: None }).unwrap(),
        )
        .unwrap();
        let site = Self { download: Download::new(places.clone()), places, dir };
        site.minisign(&["-G", "-W", "-p", "update-keys.pub", "-s", "secret"]);
        site
    }

    fn minisign(&self, arguments: &[&str]) {
        let done = Command::new("minisign").args(arguments).current_dir(self.dir.path()).output().unwrap();
        assert!(done.status.success(), "{done:?}");
    }

    fn offer(&self, version: &str, architecture: &str) -> UpdateOffer {
        fs::write(self.dir.path().join("p.deb"), PACKAGE).unwrap();
        let sha256 = update::sha256(PACKAGE).unwrap();
        let comment =
            format!("package=holdfast-site version={version} architecture={architecture} sha256={sha256}");
        self.minisign(&["-S", "-s", "secret", "-m", "p.deb", "-t", &comment]);
        let signature = fs::read_to_string(self.dir.path().join("p.deb.minisig")).unwrap();
        UpdateOffer { request: 7, packages: vec![OfferedPackage { signature, bytes: PACKAGE.len() as u64 }] }
    }

    /// Also tells it to install.
    fn send(
        &mut self,
        offer: &UpdateOffer,
        offset: u64,
        data: &'static [u8],
        conditions: Conditions,
    ) -> UpdateReport {
        let order = UpdateOrder { offset, data: data.into(), install: true, ..UpdateOrder::default() };
        self.download.answer(offer, &order, conditions, wire::clock::now())
    }

    fn spooled_bytes(&self) -> u64 {
        let files = fs::read_dir(&self.places.spool).into_iter().flatten();
        files.map(|file| file.unwrap().metadata().unwrap().len()).sum()
    }
}

#[test]
fn nothing_is_downloaded_unless_the_statement_is_signed_and_line_and_disk_allow_it() {
    let Some(_) = all_features::needs::program("minisign") else { return };
    let (mut site, stranger) = (Site::new(), Site::new());
    let (good, mut raised) = (site.offer("0.4.1-1", "amd64"), site.offer("0.3.0-1", "amd64"));
    raised.packages[0].signature = raised.packages[0].signature.replace("version=0.3", "version=0.5");
    for (offer, conditions, stage, words) in [
        (stranger.offer("0.4.1-1", "amd64"), FREE_LINE, Stage::Refused, "hasn't pinned"),
        (raised, FREE_LINE, Stage::Refused, "altered"),
        (site.offer("0.3.0-1", "amd64"), FREE_LINE, Stage::Refused, "not later"),
        (site.offer("0.4.0-1", "arm64"), FREE_LINE, Stage::Updated, "already"),
        (site.offer("0.4.1-1", "arm64"), FREE_LINE, Stage::NoPackage, "amd64"),
        (good.clone(), Conditions { is_on_first_line: false, ..FREE_LINE }, Stage::Waiting, "second line"),
        (good.clone(), Conditions { reserve_bytes: 1 << 60, ..FREE_LINE }, Stage::Refused, "free in"),
    ] {
        let answer = site.send(&offer, 0, PACKAGE, conditions);
        assert!(answer.stage() == stage && answer.detail.contains(words), "{words}: {answer:?}");
        assert_eq!(site.spooled_bytes(), 0, "{words}");
    }
    let wanted =
        [0.0, 5000.0].map(|rate| site.send(&good, 0, b"", Conditions { rate: Some(rate), ..FREE_LINE }));
    assert_eq!(
        wanted.map(|answer| (answer.stage(), answer.wanted)),
        [(Stage::Waiting, 0), (Stage::Downloading, 5000)]
    );
    fs::remove_file(&site.places.keys).unwrap();
    assert_eq!(site.send(&good, 0, PACKAGE, FREE_LINE).stage(), Stage::NoKey);
    fs::remove_file(site.places.status_file()).unwrap();
    assert_eq!(site.send(&good, 0, PACKAGE, FREE_LINE).stage(), Stage::NotPackaged);
}

#[test]
fn other_bytes_are_fetched_once_more_and_then_refused() {
    let Some(_) = all_features::needs::program("minisign") else { return };
    let mut site = Site::new();
    let offer = site.offer("0.4.1-1", "amd64");
    let answers = [(); 2].map(|()| site.send(&offer, 0, b"the bytes of an attack", FREE_LINE));
    assert_eq!(
        answers.map(|answer| (answer.stage(), answer.received)),
        [(Stage::Downloading, 0), (Stage::Refused, 0)]
    );
    assert_eq!(site.spooled_bytes(), 0);
}

#[test]
fn a_download_that_the_hub_no_longer_asks_about_is_deleted() {
    let Some(_) = all_features::needs::program("minisign") else { return };
    let mut site = Site::new();
    site.send(&site.offer("0.4.1-1", "amd64"), 0, &PACKAGE[..9], FREE_LINE);
    for (wait, left) in [(UNASKED_MAX / 2, 9), (UNASKED_MAX, 0)] {
        site.download.discard_if_abandoned(wire::clock::now() + wait);
        assert_eq!(site.spooled_bytes(), left);
    }
}

#[test]
fn a_download_outlives_the_agent_and_a_request_that_no_installer_takes_is_withdrawn() {
    let Some(_) = all_features::needs::program("minisign") else { return };
    let mut site = Site::new();
    let offer = site.offer("0.4.1-1", "amd64");
    assert_eq!(site.send(&offer, 0, &PACKAGE[..9], FREE_LINE).received, 9);
    site.download = Download::new(site.places.clone());
    for (offset, data) in [(0, PACKAGE), (10, &PACKAGE[10..]), (9, PACKAGE)] {
        assert_eq!(site.send(&offer, offset, data, FREE_LINE).received, 9, "it must continue what is there");
    }
    assert_eq!(site.send(&offer, 9, &PACKAGE[9..], FREE_LINE).stage(), Stage::Installing);
    site.download.discard();
    let other = UpdateOffer { request: 8, ..offer.clone() };
    assert_eq!(site.send(&other, 0, PACKAGE, FREE_LINE).stage(), Stage::Waiting);
    assert_eq!(fs::read(site.places.package()).unwrap(), PACKAGE);

    let after = |wait: Duration| {
        site.download.answer(&offer, &UpdateOrder::default(), FREE_LINE, wire::clock::now() + wait).stage()
    };
    assert_eq!(
        [INSTALLER_START_MAX / 2, INSTALLER_START_MAX].map(after),
        [Stage::Installing, Stage::Refused]
    );
    assert_eq!(site.spooled_bytes(), 0);
}
