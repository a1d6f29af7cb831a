//! Changes of one site's cameras, for the fleet's record or for the queue of the site's catalog.

use std::collections::BTreeMap;

use api::cameras::{CameraDefinition, CameraPassword};
use catalog::{
    CAMERAS_MAX, CameraEdit, CameraSettings, CatalogChange, ChangeId, EDITS_MAX, MirrorCommand, Rejection,
    SealedPassword,
};
use decide::control::fleet::{CameraChanges, Fingerprint, FleetKey};
use provision::password;
use provision::settings::{camera_host, invalid_settings};
use wire::{UnixMicros, clock};

use super::passwords::Keyring;
use super::present::Present;

/// Who plans, and the time and chance that a plan needs.
#[derive(Clone)]
pub(super) struct Author {
    pub(super) by: String,
    pub(super) now: UnixMicros,
    pub(super) seed: u64,
    /// For a fleet that has none.
    pub(super) spare_key: FleetKey,
    /// Passwords aren't sealed then, which would take most of the time.
    pub(super) dry_run: bool,
}

impl Author {
    pub(super) fn now(by: &str, dry_run: bool) -> Self {
        let drawn = [clock::random_id(), clock::random_id()].concat();
        let spare_key = FleetKey(*blake3::hash(&drawn).as_bytes());
        Self { by: by.to_owned(), now: clock::wall(), seed: clock::seed(), spare_key, dry_run }
    }
}

pub(super) struct CameraPlanner<'a> {
    site: &'a Present<'a>,
    keyring: &'a Keyring,
    author: &'a Author,
    pub(super) present: BTreeMap<String, CameraSettings>,
    changes: CameraChanges,
    /// Not yet divided into changes.
    queued: Vec<CameraEdit>,
}

impl<'a> CameraPlanner<'a> {
    pub(super) fn new(site: &'a Present<'a>, keyring: &'a Keyring, author: &'a Author) -> Self {
        let (present, changes) = (site.cameras(), CameraChanges::default());
        Self { site, keyring, author, present, changes, queued: Vec::new() }
    }

    /// With `reset`, unstated keys get their default.
    pub(super) fn describe(&mut self, camera: &CameraDefinition, reset: bool) -> Result<(), Rejection> {
        let id = &camera.id;
        let mut after = provision::described_settings(camera, self.present.get(id), reset)?;
        match &camera.password {
            Some(password) if !self.has_password(id, &after, password) => {
                self.seal(id, &mut after, password, self.site.holds(id))?;
            }
            None if self.keyring.has_lost(&after) => {
                return Err(invalid_settings(id, "password is missing: backups of the hub don't have it"));
            }
            _ => {}
        }
        self.set(id, Some(after));
        Ok(())
    }

    /// Gives a camera its earlier settings. Returns false if the earlier password is gone: then the camera keeps its present
    /// one if that is for the same user and host, or else stays as it is.
    pub(super) fn restore(
        &mut self,
        id: &str,
        mut earlier: CameraSettings,
        fingerprint: Option<&Fingerprint>,
    ) -> Result<bool, Rejection> {
        let Some(login) = earlier.login.clone() else {
            self.set(id, Some(earlier));
            return Ok(true);
        };
        let present = self.present.get(id).filter(|present| camera_host(present) == camera_host(&earlier));
        let present = present.and_then(|one| one.login.clone()).filter(|one| one.username == login.username);
        let is_for_site = |key: &str| !self.site.holds(id) && password::is_sealed_to(key, &login.password);
        let mut is_whole = true;
        if present.as_ref() == Some(&login) {
            // The password stays as it is.
        } else if self.site.mirror.is_some_and(|mirror| is_for_site(&mirror.catalog.sealing_key)) {
            self.changes.fingerprints.extend(fingerprint.map(|known| (id.to_owned(), known.clone())));
        } else if let Some(password) = self.keyring.open(&self.site.id, &earlier) {
            self.seal(id, &mut earlier, &password, self.site.holds(id))?;
        } else if present.is_some() {
            (earlier.login, is_whole) = (present, false);
        } else {
            return Ok(false);
        }
        self.set(id, Some(earlier));
        Ok(is_whole)
    }

    pub(super) fn set(&mut self, id: &str, after: Option<CameraSettings>) {
        let edit = CameraEdit { camera: id.to_owned(), before: self.present.get(id).cloned(), after };
        if edit.before != edit.after {
            if self.site.holds(id) { &mut self.changes.held } else { &mut self.queued }.push(edit);
        }
    }

    /// Moves the held cameras into the site's queue, except those whose password is lost. The site's `site.toml` wins.
    pub(super) fn release(&mut self) -> Result<(), Rejection> {
        let (Some(planned), Some(mirror)) = (self.site.planned, self.site.mirror) else { return Ok(()) };
        let expected = mirror.expected();
        for (id, held) in &planned.held {
            if !self.site.has_in_file(id) {
                let mut after = held.clone();
                if held.login.is_some() {
                    let Some(password) = self.keyring.open(&self.site.id, held) else { continue };
                    self.seal(id, &mut after, &password, false)?;
                }
                let before = expected.cameras.get(id).cloned();
                let edit = CameraEdit { camera: id.clone(), before, after: Some(after) };
                self.queued.extend((edit.before != edit.after).then_some(edit));
            }
            self.set(id, None);
        }
        Ok(())
    }

    /// What could break a working camera is a change of its own, which the site tries first. The rest is forced, so that
    /// a camera can be added before it is mounted.
    pub(super) fn finish(self) -> Result<CameraChanges, Rejection> {
        let Self { site, author, present, mut changes, queued, .. } = self;
        let needs_trial = |edit: &CameraEdit| edit.before.is_some() && edit.untested_settings().is_some();
        let (tried, mut forced): (Vec<_>, Vec<_>) = queued.into_iter().partition(needs_trial);
        // Removals make room for additions.
        forced.sort_by_key(|edit| edit.after.is_some());
        let chunks = forced.chunks(EDITS_MAX).map(|edits| (true, edits));
        let chunks = chunks.chain(tried.chunks(EDITS_MAX).map(|edits| (false, edits)));
        let mut mirror = None;
        for (number, (force, edits)) in (1..).zip(chunks) {
            let id = ChangeId(author.seed.wrapping_add(number));
            let change =
                CatalogChange { id, by: author.by.clone(), at: author.now, force, edits: edits.to_vec() };
            let mirror = mirror.get_or_insert_with(|| site.mirror.cloned().unwrap_or_default());
            mirror.apply(&MirrorCommand::Submit(change.clone()))?;
            changes.queued.push(change);
        }
        let added = changes.held.iter().filter(|edit| edit.before.is_none()).count();
        let removed = changes.held.iter().filter(|edit| edit.after.is_none()).count();
        if added > 0 && present.len() + added > CAMERAS_MAX + removed {
            return Err(Rejection::TooManyCameras(CAMERAS_MAX));
        }
        Ok(changes)
    }

    fn has_password(&self, id: &str, camera: &CameraSettings, password: &CameraPassword) -> bool {
        let known = self.site.planned.and_then(|planned| planned.fingerprints.get(id));
        // A replacement machine can't open what was sealed to the one before it.
        let key = self.site.mirror.filter(|_| !self.site.holds(id)).map(|mirror| &mirror.catalog.sealing_key);
        let login = camera.login.as_ref();
        login
            .filter(|login| key.is_none_or(|key| password::is_sealed_to(key, &login.password)))
            .zip(known)
            .is_some_and(|(login, known)| self.keyring.fingerprint(&login.password, password) == *known)
    }

    fn seal(
        &mut self,
        id: &str,
        camera: &mut CameraSettings,
        password: &CameraPassword,
        is_held: bool,
    ) -> Result<(), Rejection> {
        let site = &self.site.id;
        let sealed = match self.site.mirror.filter(|_| !is_held) {
            _ if self.author.dry_run => Some(SealedPassword(String::new())),
            Some(mirror) => password::seal(&mirror.catalog.sealing_key, site, &camera_host(camera), password),
            None => self.keyring.hold(site, camera, password),
        };
        let sealed =
            sealed.ok_or_else(|| invalid_settings(id, "the site has sent an invalid encryption key"))?;
        self.changes.fingerprints.insert(id.to_owned(), self.keyring.fingerprint(&sealed, password));
        if let Some(login) = &mut camera.login {
            login.password = sealed;
        }
        Ok(())
    }
}
