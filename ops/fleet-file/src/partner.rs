//! The keys that pair a site with another.

use catalog::settings::{Decimal, PartnerSettings, PartnerStream};
use catalog::settings_check::{KEEP_DAYS_RANGE, KEEP_GB_RANGE};
use wire::SiteId;

use crate::value::Value;

/// Only a site has them, not a profile.
pub(crate) const PARTNER: &[&str] =
    &["partner", "partner_cameras", "partner_stream", "partner_keep_days_max", "partner_keep_gb_max"];
pub(crate) const STREAMS: &[(&str, PartnerStream)] =
    &[("main", PartnerStream::Main), ("sub", PartnerStream::Sub)];

/// The keys of one site, which may come in any order.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PartnerKeys {
    /// Even if its value is wrong.
    is_named: bool,
    site: Option<SiteId>,
    cameras: Option<Vec<String>>,
    stream: Option<PartnerStream>,
    keep_days_max: Option<Decimal>,
    keep_gb_max: Option<Decimal>,
}

impl PartnerKeys {
    /// `id_of` makes an id of a site's or a camera's name. Errors read as the end of a sentence that begins with the key.
    pub(crate) fn set(
        &mut self,
        key: &str,
        value: Value<'_>,
        id_of: impl Fn(&str) -> Result<String, String>,
    ) -> Result<(), String> {
        match key {
            "partner" => {
                self.is_named = true;
                self.site = Some(SiteId::new(id_of(&value.text()?)?).map_err(|error| error.to_string())?);
            }
            "partner_cameras" => {
                let items =
                    value.items(&[',', ';']).ok_or("must be a list such as [\"till-1\", \"door\"]")?;
                let ids = items.into_iter().map(|item| id_of(&item.text()?));
                self.cameras = Some(ids.collect::<Result<_, _>>()?);
            }
            "partner_stream" => self.stream = Some(value.word(STREAMS)?),
            "partner_keep_days_max" => self.keep_days_max = Some(value.decimal(KEEP_DAYS_RANGE)?),
            "partner_keep_gb_max" => self.keep_gb_max = Some(value.decimal(KEEP_GB_RANGE)?),
            _ => return Err("is unknown".into()),
        }
        Ok(())
    }

    /// `own` is the id of the site that has these keys. The error is a sentence.
    pub(crate) fn finish(self, own: &str) -> Result<Option<PartnerSettings>, String> {
        let is_silent = self.is_named || self == Self::default();
        let Self { site, cameras, stream, keep_days_max, keep_gb_max, .. } = self;
        let settings = match site {
            None if is_silent => return Ok(None),
            None => return Err("the site has settings for a partner, but no `partner`".into()),
            Some(site) if site.as_str() == own => return Err("a site can't be its own partner".into()),
            Some(site) => PartnerSettings { site, cameras, stream, keep_days_max, keep_gb_max },
        };
        match settings.check().into_iter().next() {
            Some((key, why)) => Err(format!("{key} {why}")),
            None => Ok(Some(settings)),
        }
    }
}
