//! A benchmark's figures by name, and the targets that were missed.

use serde_json::{Map, Value, json};

/// What a figure should be.
#[derive(Clone, Copy)]
pub(crate) enum Aim {
    AtMost(f64),
    AtLeast(f64),
}

#[derive(Default)]
pub(crate) struct Findings {
    figures: Map<String, Value>,
    missed: Vec<String>,
    /// Keys of the result itself, beside its figures.
    summary: Map<String, Value>,
}

impl Findings {
    pub(crate) fn note(&mut self, name: &str, figure: f64) -> f64 {
        eprintln!("  {name}: {figure:.2}");
        self.figures.insert(name.to_owned(), json!(figure));
        figure
    }

    pub(crate) fn at_most(&mut self, name: &str, figure: f64, limit: f64) {
        if self.note(name, figure) > limit {
            self.missed.push(format!("{name} is {figure:.2}, and may be {limit:.2}"));
        }
    }

    /// Notes a figure as a key of the result itself. One that couldn't be measured is null, and misses any aim.
    pub(crate) fn state(&mut self, key: &str, figure: impl Into<Option<f64>>, aim: Option<Aim>) {
        let figure = figure.into();
        let shown = figure.map_or_else(|| "none".to_owned(), |figure| format!("{figure:.3}"));
        eprintln!("  {key}: {shown}");
        self.summarize(key, json!(figure));
        match aim {
            Some(Aim::AtMost(limit)) if !figure.is_some_and(|figure| figure <= limit) => {
                self.missed.push(format!("{key} is {shown}, and may be {limit:.2}"));
            }
            Some(Aim::AtLeast(limit)) if !figure.is_some_and(|figure| figure >= limit) => {
                self.missed.push(format!("{key} is {shown}, and should be {limit:.2}"));
            }
            _ => {}
        }
    }

    /// Notes a missed aim that is no single figure.
    pub(crate) fn miss(&mut self, what: String) {
        self.missed.push(what);
    }

    pub(crate) fn summarize(&mut self, key: &str, value: Value) {
        self.summary.insert(key.to_owned(), value);
    }

    /// Prints the result, and returns whether the targets were met.
    pub(crate) fn conclude(mut self, as_json: bool) -> bool {
        self.missed.iter().for_each(|missed| eprintln!("missed: {missed}"));
        if as_json {
            self.summarize("ok", json!(self.missed.is_empty()));
            self.summarize("missed", json!(self.missed));
            self.summarize("figures", json!(self.figures));
            println!("{}", Value::Object(self.summary));
        }
        self.missed.is_empty()
    }
}
