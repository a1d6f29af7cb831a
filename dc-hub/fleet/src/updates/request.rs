//! Checks a new update, and chooses its sites. Pure.

use std::collections::BTreeSet;

use access::LabelName;
use api::updates::{AT_ONCE_DEFAULT, AT_ONCE_MAX, NewUpdate, PACKAGES_MAX};
use decide::control::ControlState;
use decide::control::updates::{PackageSpec, UpdateSpec};
use serve::{ApiError, ErrorKind};
use update::{Refusal, SITE_PACKAGE, Signature, Version};
use wire::text::excerpt;
use wire::{SiteId, UnixMicros};

/// The sizes of its packages are still 0.
pub(super) fn check(
    state: &ControlState,
    new: &NewUpdate,
    by: &str,
    asked: UnixMicros,
) -> Result<(UpdateSpec, BTreeSet<SiteId>), ApiError> {
    let at_once = new.at_once.unwrap_or(AT_ONCE_DEFAULT);
    if !(1..=AT_ONCE_MAX).contains(&at_once) {
        return Err(ApiError::invalid("at_once", format!("must be 1 to {AT_ONCE_MAX}")));
    }
    let (version, packages) = packages(new).map_err(|why| ApiError::invalid("packages", why))?;
    let (sites, chosen) = choose(state, new)?;
    let (version, chosen, by) = (version.to_string(), excerpt(&chosen), by.to_owned());
    Ok((UpdateSpec { version, packages, chosen, at_once, by, asked }, sites))
}

fn packages(new: &NewUpdate) -> Result<(Version, Vec<PackageSpec>), String> {
    let too_many = || format!("there must be 1 to {PACKAGES_MAX}, one for each architecture");
    if new.packages.len() > PACKAGES_MAX {
        return Err(too_many());
    }
    let (mut version, mut all) = (None, Vec::<PackageSpec>::new());
    for package in &new.packages {
        let signature = Signature::parse(package.signature.as_bytes()).map_err(|why| why.to_string())?;
        let (claim, sha256) = (signature.claim(), signature.sha256().map_err(|why| why.to_string())?);
        let (first, architecture) =
            (version.get_or_insert(claim.version.clone()), claim.architecture.clone());
        if claim.package != SITE_PACKAGE {
            return Err(Refusal::OtherPackage(claim.package.clone()).to_string());
        } else if package.hash.as_ref().is_some_and(|hash| *hash != sha256) {
            return Err(format!("the package for {architecture} doesn't match its signature"));
        } else if *first != claim.version {
            return Err(format!("they must have one version, but have {first} and {}", claim.version));
        } else if all.iter().any(|other| other.architecture == architecture) {
            return Err(format!("two of them are for {architecture}"));
        }
        all.push(PackageSpec { architecture, sha256, bytes: 0, signature: package.signature.clone() });
    }
    Ok((version.ok_or_else(too_many)?, all))
}

/// Also returns the choice in words.
fn choose(state: &ControlState, new: &NewUpdate) -> Result<(BTreeSet<SiteId>, String), ApiError> {
    if [new.all, !new.sites.is_empty(), !new.labels.is_empty()].into_iter().filter(|given| *given).count()
        != 1
    {
        return Err(ApiError::invalid("sites", "give exactly one of `all`, `sites` and `labels`"));
    }
    if !new.sites.is_empty() {
        let known = |name: &String| {
            let site = SiteId::new(name)
                .ok()
                .filter(|site| state.site(site).is_some_and(|site| site.is_in_service()));
            site.ok_or_else(|| {
                ApiError::new(ErrorKind::UnknownSite, format!("no site {} is in service", excerpt(name)))
            })
        };
        let sites: BTreeSet<_> = new.sites.iter().map(known).collect::<Result<_, _>>()?;
        let chosen = Vec::from_iter(sites.iter().map(SiteId::as_str)).join(", ");
        return Ok((sites, chosen));
    }
    let has_labels = |site: &SiteId| {
        new.labels.iter().all(|(name, value)| {
            let own = LabelName::new(name).ok().and_then(|name| state.accounts().labels(site)?.get(&name));
            own == Some(value)
        })
    };
    let sites = state.sites().iter().filter(|(name, site)| site.is_in_service() && has_labels(name));
    let sites: BTreeSet<_> = sites.map(|(name, _)| name.clone()).collect();
    let labels = Vec::from_iter(new.labels.iter().map(|(name, value)| format!("{name}={value}"))).join(", ");
    match (sites.is_empty(), new.all) {
        (true, true) => Err(ApiError::invalid("all", "no site is in service")),
        (true, false) => {
            Err(ApiError::invalid("labels", format!("no site in service has {}", excerpt(&labels))))
        }
        (false, true) => Ok((sites, "all sites".to_owned())),
        (false, false) => Ok((sites, labels)),
    }
}
