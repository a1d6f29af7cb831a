//! What the modules of a machine cost and miss.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use service::metrics::Encoder;

use crate::states::StateKey;

#[derive(Clone, Copy, Default)]
pub(crate) struct Figures {
    pub(crate) is_working: bool,
    pub(crate) failures: u64,
    pub(crate) refused_lines: u64,
    pub(crate) missed: Duration,
    pub(crate) cpu: Duration,
    pub(crate) memory_bytes: u64,
}

#[derive(Clone, Default)]
pub(crate) struct ModuleMetrics(Arc<Mutex<BTreeMap<StateKey, Weak<Mutex<Figures>>>>>);

impl ModuleMetrics {
    /// They are shown for as long as the result exists.
    pub(crate) fn add(&self, key: StateKey) -> Arc<Mutex<Figures>> {
        let (figures, mut all) = (Arc::default(), self.0.lock());
        all.retain(|_, figures| figures.strong_count() > 0);
        all.insert(key, Arc::downgrade(&figures));
        figures
    }

    pub(crate) fn encode(&self, metrics: &mut Encoder) {
        let read = |(key, figures): (&StateKey, &Weak<Mutex<Figures>>)| {
            Some((key.clone(), *figures.upgrade()?.lock()))
        };
        let all: Vec<_> = self.0.lock().iter().filter_map(read).collect();
        let each = |value: fn(&Figures) -> f64| {
            all.iter().map(move |(StateKey { site, camera, module }, figures)| {
                (
                    [("site", site.as_str()), ("camera", camera.as_str()), ("module", module.as_str())],
                    value(figures),
                )
            })
        };
        metrics
            .gauge("holdfast_module_working", "1 while the module looks at all of the camera's video.")
            .values(each(|figures| figures.is_working.into()));
        metrics
            .counter(
                "holdfast_module_failures",
                "How often the module has crashed, hung or exceeded a limit.",
            )
            .values(each(|figures| figures.failures as f64));
        metrics
            .counter(
                "holdfast_module_refused_lines",
                "Lines of the module that were invalid or beyond a limit.",
            )
            .values(each(|figures| figures.refused_lines as f64));
        metrics
            .counter("holdfast_module_missed_seconds", "Video that the module was too slow for.")
            .values(each(|figures| figures.missed.as_secs_f64()));
        metrics
            .counter("holdfast_module_cpu_seconds", "Processor time of the module and its children.")
            .values(each(|figures| figures.cpu.as_secs_f64()));
        metrics
            .gauge("holdfast_module_memory_bytes", "Memory of the module and its children.")
            .values(each(|figures| figures.memory_bytes as f64));
    }
}
