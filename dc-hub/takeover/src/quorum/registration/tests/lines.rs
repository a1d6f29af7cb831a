//! The rate of a site's line in the control log follows the site's reports.

use super::*;

const MEGABIT: u64 = 1_000_000;

/// A registered site with one camera, whose node assumes 20 Mbit/s and has room for 100.
struct Shop {
    register: Registration,
    state: ControlState,
    name: SiteId,
    now: BootInstant,
    is_node_overloaded: bool,
}

impl Shop {
    fn with_camera_of(mbit: u64) -> Self {
        let mut facts = facts("shop-1", 1);
        facts.cameras.values_mut().for_each(|camera| camera.main_rate = BitsPerSecond(mbit * MEGABIT));
        let mut shop = Self {
            register: register(),
            state: founded(),
            name: facts.site.clone(),
            now: BootInstant(0),
            is_node_overloaded: false,
        };
        shop.register.handle_site(facts);
        shop.mbit_after(20, None);
        let host = Some(shop.register.own.host.clone());
        shop.apply(&ControlCommand::AssignStandby { site: shop.name.clone(), host });
        shop
    }

    fn apply(&mut self, command: &ControlCommand) {
        let index = self.state.at().unwrap().index + 1;
        self.state.apply(LogPosition { index, term: Term(1), time: UnixMicros(0) }, command).unwrap();
    }

    /// Without a report, the site isn't connected.
    fn mbit_after(&mut self, seconds: u64, report: Option<LineLoad>) -> u64 {
        let lines = report.map(|load| (self.name.clone(), load)).into_iter().collect();
        for _ in 0..seconds {
            self.now = self.now + Duration::from_secs(1);
            self.register.handle_lines(self.now, &lines, self.is_node_overloaded, &self.state);
            for command in self.register.poll(self.now, None, &self.state) {
                self.apply(&command);
            }
        }
        self.state.site(&self.name).unwrap().spec.uplink.0 / MEGABIT
    }
}

fn full_at(mbit: u64) -> LineLoad {
    LineLoad { measured_bps: mbit * MEGABIT, ..LineLoad::default() }
}

#[test]
fn the_rate_falls_at_once_and_rises_later_up_to_the_operators() {
    let mut shop = Shop::with_camera_of(40);
    assert_eq!(shop.mbit_after(2, Some(full_at(10))), 10);
    assert_eq!(shop.mbit_after(60, Some(full_at(11))), 10);
    assert_eq!(shop.mbit_after(10, Some(full_at(900))), 10);
    assert_eq!(shop.mbit_after(15, Some(full_at(900))), 20);
    shop.register.own.policy.is_uplink_stated = false;
    assert_eq!(shop.mbit_after(25, Some(full_at(900))), 50, "half of the node");
}

#[test]
fn the_rate_outlasts_the_recorder_and_restarts() {
    let mut shop = Shop::with_camera_of(4);
    shop.mbit_after(2, Some(full_at(10)));
    shop.register = register();
    shop.register.handle_site(facts("shop-1", 1));
    assert_eq!(shop.mbit_after(600, None), 10);
    assert_eq!(shop.mbit_after(15, Some(LineLoad::default())), 10);
}

#[test]
fn only_a_full_first_line_that_no_standby_uses_lowers_the_rate() {
    let mut shop = Shop::with_camera_of(4);
    assert_eq!(shop.mbit_after(60, Some(LineLoad { is_lower_bound: true, ..full_at(1) })), 20);
    assert_eq!(shop.mbit_after(60, Some(LineLoad { is_second_line: true, ..full_at(1) })), 20);
    shop.apply(&ControlCommand::TakeOver {
        site: shop.name.clone(),
        expected: shop.state.site(&shop.name).unwrap().epoch,
        host: shop.register.own.host.clone(),
        reason: decide::control::TakeoverReason::Person { by: "ada".into(), reason: "a test".into() },
    });
    assert_eq!(shop.mbit_after(600, Some(full_at(1))), 20);
}

#[test]
fn what_an_overloaded_node_takes_does_not_lower_the_rate() {
    let mut shop = Shop::with_camera_of(4);
    shop.is_node_overloaded = true;
    assert_eq!(shop.mbit_after(600, Some(full_at(1))), 20);
    shop.is_node_overloaded = false;
    assert_eq!(shop.mbit_after(50, Some(full_at(1))), 20, "the site's measurement is still old");
    assert_eq!(shop.mbit_after(15, Some(full_at(1))), 1);
}

#[test]
fn a_faster_line_does_not_cost_a_site_its_standby() {
    let mut shop = Shop::with_camera_of(40);
    shop.mbit_after(2, Some(full_at(5)));
    shop.register.own.policy.rate_bps_max = 10 * MEGABIT;
    assert_eq!(shop.mbit_after(60, Some(full_at(20))), 5);
    assert!(shop.state.site(&shop.name).unwrap().placement.is_some());
}
