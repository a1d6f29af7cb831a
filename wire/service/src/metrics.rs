//! Metrics for Prometheus. Their values are read from the daemon's state at each scrape.

use std::fmt;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, EncodeLabelSet, NoLabelSet, prometheus_text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;

/// The content type of [`Metrics`] as text.
pub use prometheus_text::CONTENT_TYPE;

/// All metrics of a daemon. As text, they are the answer to a scrape.
#[derive(Debug, Default)]
pub struct Metrics(Registry);

impl Metrics {
    /// Each scrape calls `encode`, which must write each metric once.
    pub fn new(encode: impl Fn(&mut Encoder) + Send + Sync + 'static) -> Self {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(FromFn(encode)));
        Self(registry)
    }
}

impl fmt::Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        prometheus_text::encode(f, &self.0)
    }
}

struct FromFn<F>(F);

impl<F> fmt::Debug for FromFn<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FromFn")
    }
}

impl<F: Fn(&mut Encoder) + Send + Sync + 'static> Collector for FromFn<F> {
    fn encode(&self, descriptors: DescriptorEncoder) -> fmt::Result {
        let mut encoder = Encoder { descriptors, result: Ok(()) };
        (self.0)(&mut encoder);
        encoder.result
    }
}

/// Writes metrics.
pub struct Encoder<'a> {
    descriptors: DescriptorEncoder<'a>,
    result: fmt::Result,
}

/// A metric without its values.
#[must_use]
pub struct Metric<'a, 'b> {
    encoder: &'a mut Encoder<'b>,
    name: &'a str,
    help: &'a str,
    kind: MetricType,
}

impl<'b> Encoder<'b> {
    pub fn gauge<'a>(&'a mut self, name: &'a str, help: &'a str) -> Metric<'a, 'b> {
        Metric { encoder: self, name, help, kind: MetricType::Gauge }
    }

    /// `_total` is appended to its name.
    pub fn counter<'a>(&'a mut self, name: &'a str, help: &'a str) -> Metric<'a, 'b> {
        Metric { encoder: self, name, help, kind: MetricType::Counter }
    }
}

impl Metric<'_, '_> {
    pub fn value(self, value: impl EncodeGaugeValue + EncodeCounterValue) {
        self.values([([("", ""); 0], value)]);
    }

    /// Each with its labels.
    pub fn values<L, V>(self, values: impl IntoIterator<Item = (L, V)>)
    where
        L: EncodeLabelSet,
        V: EncodeGaugeValue + EncodeCounterValue,
    {
        let Self { encoder: Encoder { descriptors, result }, name, help, kind } = self;
        *result = result.and_then(|()| {
            let mut metric = descriptors.encode_descriptor(name, help, None, kind)?;
            values.into_iter().try_for_each(|(labels, value)| match kind {
                MetricType::Counter => {
                    metric.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&value, None)
                }
                _ => metric.encode_family(&labels)?.encode_gauge(&value),
            })
        });
    }
}
