//! What a standby learns about a camera's modules: their names, and the settings of the built-in one.

use modules::{Analysis, MODULES_MAX, MOTION};
use motion::Sensitivity;
use wire::id::check_slug;
use wire::{ReplicationMode, proto};

use super::Camera;

impl Camera {
    /// A state could show what any stream of the camera has shown, so one `never` stream keeps them all at the site.
    pub fn modules_stay(&self) -> bool {
        self.streams.iter().any(|stream| stream.replicate == ReplicationMode::Never)
    }

    pub fn has_modules(&self) -> bool {
        self.analysis.names().next().is_some()
    }
}

pub(super) fn motion_to_proto(settings: &motion::Settings) -> proto::MotionSettings {
    let sensitivity = match settings.sensitivity {
        Sensitivity::Low => -1,
        Sensitivity::Normal => 0,
        Sensitivity::High => 1,
    };
    proto::MotionSettings { masks: settings.masks.concat(), sensitivity }
}

pub(super) fn analysis(config: &proto::CameraConfiguration) -> Result<Analysis, String> {
    let (camera, names) = (&config.id, &config.modules);
    if names.len() > MODULES_MAX {
        let count = names.len();
        return Err(format!("`{camera}` has {count} modules; at most {MODULES_MAX} are supported"));
    }
    for (place, name) in names.iter().enumerate() {
        check_slug(name).map_err(|error| format!("a module of `{camera}` has an invalid name: {error}"))?;
        if name == MOTION || names[..place].contains(name) {
            return Err(format!("the module `{name}` of `{camera}` is built in, or occurs twice"));
        }
    }
    let motion = config.motion.as_ref().map(motion_settings).transpose();
    let motion = motion.map_err(|why| format!("motion of `{camera}`: {why}"))?;
    Ok(Analysis { modules: names.clone(), motion })
}

fn motion_settings(config: &proto::MotionSettings) -> Result<motion::Settings, String> {
    let (masks, []) = config.masks.as_chunks::<4>() else {
        return Err("a mask has four numbers".to_owned());
    };
    let sensitivity = match config.sensitivity {
        ..0 => Sensitivity::Low,
        0 => Sensitivity::Normal,
        1.. => Sensitivity::High,
    };
    let settings = motion::Settings { masks: masks.to_vec(), sensitivity };
    settings.check().map(|()| settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(modules: &[&str], masks: &[f32]) -> Result<Analysis, String> {
        analysis(&proto::CameraConfiguration {
            modules: modules.iter().map(|name| (*name).to_owned()).collect(),
            motion: Some(proto::MotionSettings { masks: masks.to_vec(), sensitivity: 1 }),
            ..Default::default()
        })
    }

    #[test]
    fn a_standby_gets_the_settings_of_motion() {
        for sensitivity in [Sensitivity::Low, Sensitivity::Normal, Sensitivity::High] {
            let settings = motion::Settings { masks: vec![[0.5, 0.0, 0.5, 1.0]; 2], sensitivity };
            assert_eq!(motion_settings(&motion_to_proto(&settings)), Ok(settings));
        }
    }

    #[test]
    fn a_site_sends_nothing_but_names_and_places_in_the_picture() {
        assert_eq!(read(&["count"], &[]).unwrap().modules, ["count"]);
        let many: Vec<String> = (0..=MODULES_MAX).map(|number| format!("m{number}")).collect();
        for names in
            [&["/bin/sh"][..], &["a", "a"], &[MOTION], &Vec::from_iter(many.iter().map(String::as_str))]
        {
            assert!(read(names, &[]).is_err(), "{names:?}");
        }
        for masks in [&[0.0, 0.0, 1.0][..], &[f32::NAN, 0.0, 1.0, 1.0], &[0.5; 4000]] {
            assert!(read(&[], masks).is_err());
        }
    }
}
