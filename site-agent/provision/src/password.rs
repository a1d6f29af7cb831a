//! Encrypts camera passwords for their site.
//!
//! The camera's host is encrypted along with the password, and the site sends the password to no other. So
//! changing a camera's URL, even with full control of the hub, doesn't send its password elsewhere.

use std::collections::BTreeMap;

use api::cameras::CameraPassword;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use catalog::{CameraSettings, Catalog, SealedPassword};
use prost::Message;
use service::config::Secret;
use wire::seal::{OpeningKey, SealingKey};
use wire::{SiteId, proto};

use crate::settings::camera_host;

/// The form in which a catalog holds the key.
pub fn encode_sealing_key(key: &SealingKey) -> String {
    BASE64.encode(key.to_bytes())
}

/// `None` if the key is invalid.
pub fn seal(key: &str, site: &SiteId, host: &str, password: &CameraPassword) -> Option<SealedPassword> {
    let key = SealingKey::from_bytes(&BASE64.decode(key).ok()?).ok()?;
    let sealed = key.seal(site, format!("{host}\n{}", password.0).as_bytes()).ok()?;
    Some(SealedPassword(BASE64.encode(sealed.encode_to_vec())))
}

/// `None` if the password was entered for another machine, site or host.
pub fn unseal(key: &OpeningKey, site: &SiteId, host: &str, sealed: &SealedPassword) -> Option<Secret> {
    let text = String::from_utf8(key.open(site, &decode(sealed)?).ok()?).ok()?;
    let (entered_for, password) = text.split_once('\n')?;
    // Release 1928378e kept the leading zeros of an address.
    (input::address::host_and_port(entered_for) == host).then(|| Secret::new(password))
}

/// Encrypts the present passwords for another key, also where the history repeats them. Those that `password_of`
/// doesn't know stay unreadable.
pub fn reseal(
    catalog: &mut Catalog,
    key: &str,
    site: &SiteId,
    password_of: impl Fn(&str, &CameraSettings) -> Option<Secret>,
) {
    let resealed = catalog.cameras.iter().filter_map(|(id, settings)| {
        let password = CameraPassword(password_of(id, settings)?.reveal().to_owned());
        Some((
            settings.login.as_ref()?.password.0.clone(),
            seal(key, site, &camera_host(settings), &password)?,
        ))
    });
    let resealed: BTreeMap<_, _> = resealed.collect();
    let edits = catalog.history.iter_mut().flat_map(|revision| &mut revision.change.edits);
    let earlier = edits.flat_map(|edit| edit.before.iter_mut().chain(&mut edit.after));
    for login in catalog.cameras.values_mut().chain(earlier).filter_map(|settings| settings.login.as_mut()) {
        if let Some(password) = resealed.get(&login.password.0) {
            login.password = password.clone();
        }
    }
    key.clone_into(&mut catalog.sealing_key);
}

pub fn is_sealed_to(key: &str, sealed: &SealedPassword) -> bool {
    decode(sealed).is_some_and(|sealed| BASE64.encode(sealed.to) == key)
}

fn decode(sealed: &SealedPassword) -> Option<proto::Sealed> {
    proto::Sealed::decode(BASE64.decode(&sealed.0).ok()?.as_slice()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_opens_only_on_its_machine_and_for_its_host() {
        let (own, other) = (OpeningKey::derive(&[1; 32]), OpeningKey::derive(&[2; 32]));
        let (site, key) = (SiteId::new("shop-1").unwrap(), encode_sealing_key(own.sealing_key()));
        let sealed = seal(&key, &site, "10.0.0.5", &CameraPassword("a\nb".to_owned())).unwrap();
        assert_eq!(unseal(&own, &site, "10.0.0.5", &sealed), Some(Secret::new("a\nb")));
        assert_eq!(unseal(&own, &site, "10.0.0.6", &sealed), None);
        assert_eq!(unseal(&other, &site, "10.0.0.5", &sealed), None);
        assert!(
            is_sealed_to(&key, &sealed) && !is_sealed_to(&encode_sealing_key(other.sealing_key()), &sealed)
        );
    }
}
