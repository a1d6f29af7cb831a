//! The sentence about a site's line, which the status, the plan and the site's page share.

use super::{LineLoad, SiteLine, TakeoverFit};
use crate::status::human::{count, rate};

pub(super) fn describe(line: &SiteLine) -> String {
    let mut text = capacity(line);
    if let Some(load) = line.load.filter(|load| load.measured_bps > 0) {
        text += &format!(", and {}", arrival(&load));
    }
    if let Some(fit) = &line.takeover {
        text += &format!("; {}", takeover(fit, line.rate_bps()));
    }
    if line.shortfall().is_some() && !line.needs_attention {
        text += " (accepted)";
    }
    text
}

fn capacity(line: &SiteLine) -> String {
    let load = line.load.unwrap_or_default();
    let name = if load.is_second_line { "the second line" } else { "the line" };
    let known = if load.is_second_line { load.rate_bps() } else { line.rate_bps() };
    let mut text = match known {
        Some(bps) if known == load.full_at_bps() => format!("{name} carries {}", rate(bps)),
        Some(bps) if known == load.limit_bps => format!("{name} is limited to {}", rate(bps)),
        Some(bps) => format!("{name} is set to {}", rate(bps)),
        None if load.measured_bps > 0 => format!("{name} carries at least {}", rate(load.measured_bps)),
        None if line.load.is_some() => format!("{name} is not measured yet"),
        None => format!("{name} is not measured at present"),
    };
    if load.cameras_in_full < load.cameras {
        text += &format!(" while the cameras make {}", rate(load.wanted_bps));
    }
    text
}

fn arrival(load: &LineLoad) -> String {
    let all = count(load.cameras, "camera");
    match (load.cameras, load.cameras_live, load.cameras_in_full) {
        (0, ..) => "nothing is sent live".to_owned(),
        (cameras, _, full) if full >= cameras => "all live streams reach the hub".to_owned(),
        (_, 0, _) => "no camera reaches the hub without gaps".to_owned(),
        (cameras, live, _) if live < cameras => format!("the hub gets {live} of {all} at a time, in turns"),
        (_, _, 0) => "the hub gets each camera only in a smaller stream".to_owned(),
        (_, _, full) => format!("the hub gets {full} of {all} in full and the rest in a smaller stream"),
    }
}

fn takeover(fit: &TakeoverFit, line_bps: Option<u64>) -> String {
    let recorded = fit.in_main_stream.saturating_add(fit.in_sub_stream);
    if recorded == 0 && fit.left_out == 0 {
        return "no standby is ready to take over".to_owned();
    }
    let is_short = fit.in_sub_stream > 0 || fit.left_out > 0;
    let is_other_rate =
        line_bps.is_none_or(|bps| bps.abs_diff(fit.rate_bps) > bps / 4 && (is_short || fit.rate_bps > bps));
    let basis = if is_other_rate { format!(" counts on {} and", rate(fit.rate_bps)) } else { String::new() };
    let cameras = match recorded == fit.cameras {
        true => "every camera".to_owned(),
        false => format!("{recorded} of {}", count(fit.cameras, "camera")),
    };
    let quality = match (fit.in_main_stream, fit.in_sub_stream) {
        (0, 0) => String::new(),
        (_, 0) => " in the main stream".to_owned(),
        (0, _) => " in the sub stream".to_owned(),
        (main, sub) => format!(", {main} in the main stream and {sub} in the sub stream"),
    };
    format!("a takeover{basis} would record {cameras}{quality}")
}
