//! `holdfast export` with `--seekable` and `--recorder`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use holdfast_tests::browser;
use holdfast_tests::play::seek::{Player, clocks};
use holdfast_tests::play::{Browser, chromium_plays, vlc_plays};
use holdfast_tests::scene::{QUICK, STANDBY, Scene, Side, camera, play, site};
use media::export::{ExportedFragment, read_export_fragments};
use serde_json::{Value, json};
use testbed::rig::{CameraPlan, Settings};
use wire::UnixMicros;

fn pictures_off_max(player: Player) -> usize {
    match player {
        // With B-frames it begins early, anywhere from the keyframe on.
        Player::Vlc => 10,
        Player::Ffmpeg | Player::Browser(_) => 2,
    }
}

struct Exported {
    file: PathBuf,
    result: Value,
}

fn export(
    scene: &Scene,
    side: Side,
    range: (UnixMicros, UnixMicros),
    flags: &[&str],
) -> anyhow::Result<Exported> {
    let file = scene.file(&format!("{side:?}{}.mp4", flags.concat()));
    let [from, to] = [range.0, range.1].map(wire::time::rfc3339);
    let arguments = ["export", "shop-1/till-1", "--from", &from, "--to", &to, "-o", &file.to_string_lossy()];
    let result = scene.holdfast(side, 0, &[&arguments[..], flags].concat())?;
    Ok(Exported { file, result })
}

fn fragments(file: &Path) -> anyhow::Result<Vec<ExportedFragment>> {
    Ok(read_export_fragments(&Bytes::from(std::fs::read(file)?))?.collect::<Result<_, _>>()?)
}

#[test]
#[ignore = "long: four players; ops/test.sh --long"]
fn players_seek_in_an_export_with_a_gap_b_frames_and_sound() {
    browser::isolate_network();
    let spec = "size=160x90,fps=10,gop=10,kbit=200,clock=1,bframes=2,audio=aac";
    let till = CameraPlan { audio: true, ..CameraPlan::new("till-1", spec) };
    play(&[site("shop-1", vec![till])], &QUICK, |scene| {
        scene.start()?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 5.0)?;
        scene.rig.kill_cameras(0)?;
        scene.await_states(0, |states| states != ["recording"])?;
        scene.rig.start_cameras(0)?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 5.0)?;
        let range = (began, wire::clock::wall());
        scene.await_acked(0, range)?;
        let fragmented = export(scene, Side::Hub, range, &[])?;
        let Exported { file, result } = export(scene, Side::Hub, range, &["--seekable"])?;
        ensure!(
            result["ok"] == true && result["seekable"] == true && result["gaps"] != json!([]),
            "{result:#}"
        );

        let frames = fragments(&fragmented.file)?.into_iter().flat_map(|fragment| fragment.video);
        let mut times =
            Vec::from_iter(frames.map(|frame| (frame.dts + i64::from(frame.cts_offset)) as f64 / 90_000.0));
        times.sort_by(f64::total_cmp);
        let all = clocks(&fragmented.file)?;
        ensure!(all.len() == times.len() && clocks(&file)? == all, "the two files have different pictures");
        // Forwards over the gap, back over it, and near the end.
        let wanted = [all.len() - 40, 25, all.len() - 17];
        let browsers = [Browser::Chromium, Browser::Firefox].map(Player::Browser);
        for player in [Player::Ffmpeg, Player::Vlc].into_iter().chain(browsers) {
            let shown = player.clocks_at(&file, &wanted.map(|picture| times[picture] + 0.01))?;
            let shown = Vec::from_iter(shown.iter().map(|clock| all.iter().position(|one| one == clock)));
            let is_near = |(shown, wanted): (&Option<usize>, usize)| {
                shown.is_some_and(|shown| shown.abs_diff(wanted) <= pictures_off_max(player))
            };
            ensure!(
                shown.len() == wanted.len() && shown.iter().zip(wanted).all(is_near),
                "{player:?} shows pictures {shown:?} instead of {wanted:?}"
            );
        }
        let seconds = *times.last().context("there are pictures")?;
        vlc_plays(&file, seconds)?;
        let played = chromium_plays(&file)?;
        ensure!((played.duration_s - seconds).abs() < 1.0, "{seconds} s, of which Chromium shows {played:?}");
        Ok(())
    });
}

#[test]
#[ignore = "long: a failover and a failback; ops/test.sh --long"]
fn around_a_failback_one_choice_gives_the_same_frames_at_site_and_hub() {
    let settings = Settings { failback_s: 600, ..STANDBY };
    play(&[site("shop-1", vec![camera("till-1")])], &settings, |scene| {
        scene.start()?;
        scene.await_protected(0)?;
        scene.rig.kill_agent(0)?;
        scene.await_authority(0, "the standby records", |life| life["Standby"]["mode"] == "Recording")?;
        let began = wire::clock::wall();
        scene.await_recorded(Side::Hub, 0, began, 3.0)?;
        scene.rig.start_agent(0)?;
        // Both record until the failback.
        scene.await_states(0, |states| states == ["recording"])?;
        let both = wire::clock::wall();
        scene.await_recorded(Side::Site, 0, both, 6.0)?;
        let range = (began, both + Duration::from_secs(4));
        scene.rig.hub()?.post("/sites/shop-1/actions", &json!({ "action": "failback", "by": "tester" }))?;
        scene.await_authority(0, "authority is back home", |life| life == "Home")?;
        scene.await_recorded(Side::Hub, 0, wire::clock::wall(), 3.0)?;
        scene.await_acked(0, range)?;

        let frames = |side, flags: &[&str]| {
            let Exported { file, result } = export(scene, side, range, flags)?;
            ensure!(result["ok"] == true, "{result:#}");
            anyhow::Ok((Vec::from_iter(fragments(&file)?.iter().map(ExportedFragment::frames_hash)), result))
        };
        let (by_default, result) = frames(Side::Hub, &[])?;
        let recorders = result["recorders"].as_array().context("the export names its recorders")?;
        let [.., standby, site] = recorders.as_slice() else { anyhow::bail!("{result:#}") };
        ensure!(standby["kind"] == "standby" && standby["machine"].is_string(), "{result:#}");
        ensure!(site["kind"] == "site" && site["machine"] == "shop-1", "{result:#}");
        let run = site["origin"].as_str().context("a recorder has a run")?;

        let (of_site, result) = frames(Side::Hub, &["--recorder", run])?;
        ensure!(result["gaps"][0]["state"] == "not_chosen", "{result:#}");
        ensure!(of_site == frames(Side::Site, &["--recorder", run])?.0, "site and hub differ");
        let (of_standby, _) = frames(Side::Hub, &["--recorder", "standby"])?;
        ensure!(of_site != by_default && of_site != of_standby, "the choice changes nothing");

        let refused = export(scene, Side::Hub, range, &["--recorder", "partner"])?;
        ensure!(refused.result.to_string().contains(run) && !refused.file.exists(), "{:#}", refused.result);
        Ok(())
    });
}
