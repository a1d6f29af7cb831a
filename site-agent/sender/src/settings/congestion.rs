//! The setting for the congestion controller.

use service::config::check::Validator;
use service::config::choices::Controller;
use service::config::values::{Number, Text};
use wire::transport::{CongestionAlgorithm, TransportSettings};

/// Validates the name of a controller, and the link's contracted rate if given, which isn't exceeded then.
pub fn check(
    check: &mut Validator,
    (controller_key, controller): (&str, Option<Text>),
    (rate_key, rate): (&str, Option<Number>),
) -> CongestionAlgorithm {
    let controller = check.choice(controller_key, controller);
    let rate = check.number(rate_key, rate, super::defaults::RATE_MBIT_RANGE);
    match controller {
        Controller::Holdfast => CongestionAlgorithm::Holdfast {
            ceiling: rate.map(|mbit| TransportSettings::default().udp_rate(mbit * 1e6) as u64),
        },
        Controller::Cubic => {
            if rate.is_some() {
                check.problem(
                    rate_key,
                    format!("requires {controller_key} = \"holdfast\": cubic doesn't support a maximum rate"),
                );
            }
            CongestionAlgorithm::Cubic
        }
    }
}
