//! The keys of a camera for the built-in module.

use motion::{Sensitivity, Settings};
use service::config::check::{EnumSetting, Validator};
use service::config::values::{Number, Text};

#[derive(Clone, Copy, Default, PartialEq)]
struct SensitivityChoice(Sensitivity);

impl EnumSetting for SensitivityChoice {
    const NAMES: &'static [(&'static str, Self)] = &[
        ("low", Self(Sensitivity::Low)),
        ("normal", Self(Sensitivity::Normal)),
        ("high", Self(Sensitivity::High)),
    ];
}

/// `path` is the camera's.
pub fn motion_settings(
    masks: Option<Vec<Vec<Number>>>,
    sensitivity: Option<Text>,
    path: &str,
    check: &mut Validator,
) -> Settings {
    let SensitivityChoice(sensitivity) = check.choice(&format!("{path}.motion_sensitivity"), sensitivity);
    let key = format!("{path}.motion_masks");
    let mask =
        |numbers: Vec<Number>| Some(<[Number; 4]>::try_from(numbers).ok()?.map(|number| number.0 as f32));
    let masks: Option<Vec<_>> = masks.into_iter().flatten().map(mask).collect();
    if masks.is_none() {
        check.problem(
            &key,
            "a mask is [x, y, width, height] from 0 to 1, for example [0, 0, 1, 0.1] for the top edge",
        );
    }
    let settings = Settings { masks: masks.unwrap_or_default(), sensitivity };
    if let Err(why) = settings.check() {
        check.problem(&key, why);
    }
    settings
}
