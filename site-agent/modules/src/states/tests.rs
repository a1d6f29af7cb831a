use super::*;

fn site(name: &str) -> SiteId {
    SiteId::new(name).unwrap()
}

fn at(second: i64) -> UnixMicros {
    UnixMicros(1_800_000_000_000_000 + second * 1_000_000)
}

fn state(second: i64, text: &str) -> ModuleState {
    let (camera, module) = ("door".to_owned(), "count".to_owned());
    ModuleState { site: site("shop-1"), camera, module, at: at(second), text: text.into() }
}

fn texts(states: &ModuleStates) -> Vec<String> {
    states.of_site(&site("shop-1")).iter().map(|state| state.text.to_string()).collect()
}

#[test]
fn the_newer_state_wins_and_an_invalid_one_never() {
    let states = ModuleStates::default();
    assert!(states.put(state(2, "two")));
    assert!(!states.put(state(1, "one")) && !states.put(state(2, "again")));
    assert!(!states.put(state(3, "a\0b")) && !states.put(state(3, &"x".repeat(STATE_BYTES_MAX + 1))));
    assert!(!states.put(ModuleState { camera: "../door".to_owned(), ..state(3, "three") }));
    assert_eq!((texts(&states), *states.changes().borrow()), (vec!["two".to_owned()], 1));
}

#[test]
fn a_module_goes_on_with_the_standbys_state_although_it_has_written_since() {
    let states = ModuleStates::default();
    states.put(state(1, "before the crash"));
    let claim = states.claim(state(0, "").key(), None);
    assert_eq!(claim.begin().as_deref(), Some("before the crash"));
    claim.write("restarted".into(), at(10));
    claim.write("counted".into(), at(11));
    assert!(!states.put(state(10, "restarted")), "its own comes back");
    assert!(states.put(state(9, "standby")));
    claim.write("last words".into(), at(12));
    assert_eq!(claim.begin().as_deref(), Some("standby"));
    assert!(!states.put(state(9, "standby")), "a repetition restarts nothing");
    claim.write("onwards".into(), at(3));
    assert!(states.of_site(&site("shop-1"))[0].at > at(9), "although the clock is behind");
}

#[test]
fn a_standby_takes_only_states_from_before_it_began() {
    let states = ModuleStates::default();
    let claim = states.claim(state(0, "").key(), Some(at(5)));
    assert!(states.put(state(4, "late news")));
    assert!(!states.put(state(6, "the site has restarted")));
    drop(claim);
    assert!(states.put(state(7, "after the failback")));
}

#[test]
fn a_site_with_too_many_states_loses_its_oldest_and_no_other_does() {
    let (states, text) = (ModuleStates::default(), "x".repeat(STATE_BYTES_MAX));
    states.put(state(0, "kept"));
    for number in 1..=600 {
        states.put(ModuleState {
            site: site("shop-2"),
            camera: format!("c{number}"),
            ..state(number, &text)
        });
    }
    let kept = states.of_site(&site("shop-2"));
    assert_eq!(kept.len(), SITE_BYTES_MAX / (STATE_BYTES_MAX + OVERHEAD_BYTES));
    assert!(kept.iter().all(|state| state.at > at(100)));
    assert_eq!(texts(&states), ["kept"]);
}

#[tokio::test]
async fn states_outlive_a_restart_unless_they_were_forgotten() {
    let dir = tempfile::tempdir().unwrap();
    let open = || ModuleStates::open(dir.path().join("states"));
    let states = open();
    states.put(state(1, "é\n\"1\""));
    states.save().await.unwrap();
    assert_eq!(open().of_site(&site("shop-1")), [state(1, "é\n\"1\"")]);
    states.retain(|_| false);
    states.save().await.unwrap();
    assert!(texts(&open()).is_empty());
}

#[test]
fn a_replacement_is_the_newest_state_whatever_its_time() {
    let states = ModuleStates::default();
    let claim = states.claim(state(0, "").key(), None);
    claim.write("from an old state".into(), at(10));
    states.replace(state(9, "standby"));
    claim.write("last words".into(), at(11));
    assert_eq!(claim.begin().as_deref(), Some("standby"));
    assert!(states.of_site(&site("shop-1"))[0].at > at(10));
    assert!(states.is_in_use(&site("shop-1"), "door") && !states.is_in_use(&site("shop-1"), "till"));
}
