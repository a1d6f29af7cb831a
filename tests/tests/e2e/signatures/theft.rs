//! A recorder is stolen with its keys, and goes on recording.

use anyhow::{Context, ensure};
use holdfast_tests::cluster::CAMERA;
use holdfast_tests::scene::{PATIENCE, QUICK, Scene, Side, camera, ends, play, site, spans};
use ops::init::renew;
use serde_json::Value;
use testbed::rig::{Settings, eventually};
use wire::UnixMicros;
use wire::clock::wall;

use super::{Period, is_confirmed, list, recorder_key, save_authority};

/// Long enough to kill the recorder in the middle of one.
const LONG_SEGMENTS: Settings = Settings { segment_s: 8, ..QUICK };

#[test]
#[ignore = "long: the hub waits half a minute before it salvages"]
fn what_arrived_before_a_theft_verifies_and_what_the_thief_signs_does_not() {
    play(&[site("shop-1", vec![camera(CAMERA)])], &LONG_SEGMENTS, |scene| {
        scene.start()?;
        let (hub, shop) = (&scene.rig.hubs[0], &scene.rig.sites[0]);
        let before = Period::next_at(hub)?;
        before.export_when(shop, scene.file("before.mp4"), "", is_confirmed)?;
        let key = recorder_key(shop)?;
        let arrived_until = await_unfinished_segment(scene, before.to)?;
        shop.kill()?;
        shop.cable.cut()?;
        hub.holdfast("revoke shop-1")?;
        let authority = save_authority(hub, scene.file("fresh-ca.pem"))?;

        let earlier = before.export(hub, scene.file("before.mp4"))?;
        earlier.verify_with(&authority)?.passes_as("verified")?.says("site shop-1 (key revoked)")?;

        let last_seconds = Period { from: before.from, to: arrived_until };
        let is_salvaged =
            |report: &Value| list(&report["footage"]).iter().any(|part| part["role"] == "salvage");
        let file = last_seconds.export_when(hub, scene.file("last-seconds.mp4"), "", is_salvaged)?;
        let verified =
            file.verify_with(&authority)?.passes_as("verified")?.has_roles(&["recorder", "salvage"])?;
        let verified = verified.says("received by the hub, not signed by the recorder")?;
        let salvage = verified.footage().last().context("it has footage")?;
        let findings =
            file.verify(&["--recorder-key", &key])?.fails_for("other_key")?.json["findings"].take();
        let is_named = |finding: &Value| finding["from"] == salvage["from"] && finding["to"] == salvage["to"];
        ensure!(matches!(list(&findings), [finding] if is_named(finding)), "{findings}, not {salvage}");

        shop.start()?;
        let afterwards = Period::next_at(shop)?;
        let by_thief = afterwards.export(shop, scene.file("by-thief.mp4"))?;
        by_thief.verify_with(&authority)?.fails_for("revoked")?;
        // Neither a file from before the theft nor a fingerprint can know of the revocation.
        let fingerprints = hub.get("/ca")?["fingerprints"].take();
        let fingerprint = fingerprints[0].as_str().context("the authority has a fingerprint")?;
        for flags in [["--ca", &scene.rig.authority().to_string_lossy()], ["--fingerprint", fingerprint]] {
            by_thief.verify(&flags)?.fails_as("intact, not confirmed by a hub")?;
        }

        // The disk comes back, and a machine that the hub trusts hands in what the thief has signed.
        shop.stop()?;
        renew(&scene.file("installation"), std::slice::from_ref(&shop.id), &[])?;
        shop.cable.heal()?;
        shop.start()?;
        let handed_in = afterwards.export_revoked(hub, scene.file("handed-in.mp4"))?;
        for authority in [&authority, &scene.rig.authority()] {
            handed_in.verify_with(authority)?.fails_for("revoked")?;
        }
        let replaced = Period::next_at(hub)?.export(hub, scene.file("replaced.mp4"))?;
        replaced.verify_with(&authority)?.passes_as("verified")?.has_roles(&["recorder"])?;
        scene.rig.stop()
    });
}

/// Waits until the hub has the beginning of a segment, far from its end. Returns how far it has arrived.
fn await_unfinished_segment(scene: &Scene, since: UnixMicros) -> anyhow::Result<UnixMicros> {
    eventually("a segment is arriving", PATIENCE, || {
        let coverage = scene.coverage(Side::Hub, 0, CAMERA, (since, wall()))?;
        let is_unfinished = |span: &&Value| span["state"] == "tail";
        let (from, to) =
            ends(spans(&coverage)?.iter().rfind(is_unfinished).with_context(|| coverage.to_string())?);
        ensure!(to.since(from).as_secs() >= 1 && wall().since(from).as_secs() < 4, "{coverage}");
        Ok(to)
    })
}
