//! Upload windows and limits.

use catalog::settings::{UploadClass, UploadLimit, UploadWindow};
use catalog::settings_check::{PERCENT_RANGE, RATE_MBIT_RANGE};

use super::table::{Entry, Table, Walker};
use crate::keys::CLASSES;

impl Walker {
    pub(super) fn windows(&mut self, entry: Entry<'_>) -> Vec<UploadWindow> {
        let tables = self.tables(entry, "[{ from = \"22:00\", to = \"06:00\" }]");
        tables.into_iter().map(|table| self.window(table)).collect()
    }

    pub(super) fn limits(&mut self, entry: Entry<'_>) -> Vec<UploadLimit> {
        let tables = self.tables(entry, "[{ class = \"backlog\", rate_mbit_max = 4 }]");
        tables.into_iter().map(|table| self.limit(table)).collect()
    }

    fn window(&mut self, table: Table<'_>) -> UploadWindow {
        self.require(table, "a window", &["from", "to"]);
        let mut window = UploadWindow { from: String::new(), to: String::new() };
        for entry in self.entries(table, "a window", &[&["from", "to"]]) {
            let end = if entry.key == "from" { &mut window.from } else { &mut window.to };
            *end = self.time_of_day(entry).unwrap_or_default();
        }
        window
    }

    fn limit(&mut self, table: Table<'_>) -> UploadLimit {
        self.require(table, "a limit", &["class"]);
        if table.has("from") || table.has("to") {
            self.require(table, "a limit with a time", &["from", "to"]);
        }
        if table.has("rate_mbit_max") == table.has("percent_max") {
            self.findings.mistake(table.line, "a limit needs either rate_mbit_max or percent_max");
        }
        let class = UploadClass::Backlog;
        let mut limit = UploadLimit { class, from: None, to: None, rate_mbit_max: None, percent_max: None };
        for entry in
            self.entries(table, "a limit", &[&["class", "from", "to", "rate_mbit_max", "percent_max"]])
        {
            let value = entry.value();
            match entry.key {
                "class" => limit.class = self.take(entry, value.word(CLASSES)).unwrap_or(class),
                "from" => limit.from = self.time_of_day(entry),
                "to" => limit.to = self.time_of_day(entry),
                "percent_max" => limit.percent_max = self.take(entry, value.decimal(PERCENT_RANGE)),
                _ => limit.rate_mbit_max = self.take(entry, value.decimal(0.0..=*RATE_MBIT_RANGE.end())),
            }
        }
        limit
    }

    fn time_of_day(&mut self, entry: Entry<'_>) -> Option<String> {
        let time = entry.value().text().and_then(|text| Ok(input::time::read_time_of_day(&text)?));
        self.take(entry, time).map(|time| time.strftime("%H:%M").to_string())
    }
}
