//! A benchmark's figures by name, and the targets that were missed.

use serde_json::{Map, Value, json};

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
