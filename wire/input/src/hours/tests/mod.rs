use super::*;

#[test]
fn all_ways_to_write_the_same_hours_are_equal() {
    let expected = Hours::read("except Mon-Fri 08:00-18:00").unwrap();
    for text in [
        "Mon-Fri 0:00-8:00, 18:00-24:00; Sat, Sun",
        " daily 6pm – 8am; SATURDAY to sunday; ",
        "Su-Fr: 18:00-08:00; Sa.-Su.",
        "except mo,tu,, we-fr: 8.00–18.00",
        "Mon-Fri 0-8, 18-24, Sat, Sun",
    ] {
        assert_eq!(Hours::read(text).unwrap(), expected, "{text}");
    }
    let always = Hours::read("Always").unwrap();
    assert!(
        always.is_always()
            && always.includes(&expected)
            && !expected.includes(&always)
            && !expected.is_always()
    );
}

#[test]
fn a_night_belongs_to_the_day_on_which_it_begins() {
    let hours = Hours::read("Sun 22:00-06:00").unwrap();
    let times = [
        "2026-11-22T05:00",
        "2026-11-22T21:59:59",
        "2026-11-22T22:00",
        "2026-11-23T05:59:59",
        "2026-11-23T06:00",
    ];
    assert_eq!(times.map(|time| hours.contains(time.parse().unwrap())), [false, false, true, true, false]);
}

#[test]
fn a_mistake_is_named() {
    for (text, cause) in [
        ("", "no hour"),
        ("except", "no hour"),
        ("except always", "no hour"),
        ("Mon-Fry", "`fry`"),
        ("T 8:00-9:00", "`t`"),
        ("25:00-26:00", "`25:00-26:00`"),
        ("Mon- 8:00-9:00", "``"),
        ("8.5-18", "`8.5-18`"),
        ("Mon 18:00", "`18:00`"),
        ("8:00-18:00, Mon-Fri", "days after a time"),
        ("Mon-Fri 9-5", "09:00-17:00 or 9:00am-5:00am"),
        ("1-5pm", "am or pm at both ends"),
        ("mo 1-2; tu 1-2; ".repeat(12).as_str(), "HH:MM"),
    ] {
        assert!(Hours::read(text).unwrap_err().contains(cause), "{text}");
    }
}

#[test]
fn a_short_spelling_is_passed_on_in_the_portable_one() {
    for (typed, portable) in [
        ("Mon-Fri 8-18, Sat 9-14", "Mon-Fri 08:00-18:00; Sat 09:00-14:00"),
        ("except mo, we-fr 8-12, 14-24, sa, su", "except Mon, Wed-Fri 08:00-12:00, 14:00-24:00; Sat-Sun"),
        ("8.00-18.00", "08:00-18:00"),
        ("22-6", "22:00-06:00"),
        ("24/7", "always"),
        ("Sun 8:00-8:00", "Sun 08:00-24:00; Mon 00:00-08:00"),
        ("Sun 24:00-6:00", "Sun 00:00-06:00"),
        ("su 8am – 6pm", "su 8am – 6pm"),
        ("Mon-Fri 18-8, Sat-Sun 0-24", "Mon-Fri 18:00-08:00; Sat-Sun 00:00-24:00"),
        ("Sat 9am-5am, Sun 14-18", "Sat 9:00am-5:00am; Sun 14:00-18:00"),
    ] {
        assert_eq!(WrittenHours::read(typed).unwrap().portable, portable);
    }
}

#[test]
fn the_portable_spelling_means_the_same_hours_and_is_not_respelt() {
    let days = ["", "daily ", "Sun ", "sa-tu: ", "mo., we, ", "mo,,we ", "mo:-we ", ", "];
    let clocks = ["0:00", "24:00", "8:30", "8.30", "8", "6pm", "18:00:00"];
    let mut times = vec![String::new(), "24/7".to_owned()];
    times.extend(clocks.iter().flat_map(|from| clocks.map(|to| format!("{from}-{to}"))));
    let rules: Vec<_> = times.iter().flat_map(|time| days.map(|days| format!("{days}{time}"))).collect();
    let mut respelt = 0;
    for pattern in ["@", "except @", "@; Thu", "@, Thu 9:00-14:00", "@, 20:00-21:00"] {
        for typed in rules.iter().map(|rule| pattern.replace('@', rule)) {
            let Ok(WrittenHours { hours, periods, portable, doubts }) = WrittenHours::read(&typed) else {
                continue;
            };
            let again = WrittenHours::read(&portable).unwrap();
            assert_eq!((&again.hours, &again.portable), (&hours, &portable), "`{typed}`");
            assert!(again.doubts.is_empty() || !doubts.is_empty(), "`{typed}` as `{portable}`");
            assert_eq!(joined(&periods), hours.0, "{typed}");
            respelt += usize::from(portable != typed);
        }
    }
    assert!(respelt > 500, "{respelt}");
}

#[test]
fn hours_with_two_meanings_are_refused_with_both_spellings_and_keep_their_meaning_where_they_are_stored() {
    for (text, other, same, share) in [
        ("9:00-5:00", "09:00-17:00", "9:00am-5:00am", 140),
        ("12:00-10:00", "12:00-22:00", "12:00pm-10:00am", 154),
        ("1:00-5:00pm", "13:00-17:00", "01:00-17:00", 112),
        (
            "Mon-Fri 18:00-08:00; Sat, Sun",
            "Mon-Fri 18:00-08:00; Sat-Sun; Mon 00:00-08:00",
            "Mon-Fri 18:00-08:00; Sat-Sun 00:00-24:00",
            110,
        ),
    ] {
        let refusal = WrittenHours::read_entered(text).unwrap_err();
        assert!(refusal.contains(other) && refusal.contains(same), "{refusal}");
        let stored = Hours::read(text).unwrap();
        assert_eq!(stored.share_of_week(), format!("{share} of 168 hours a week"));
        assert_eq!(WrittenHours::read_entered(same).unwrap().hours, stored);
        assert_ne!(WrittenHours::read_entered(other).unwrap().hours, stored);
    }
    assert!(WrittenHours::read_entered("9-12, 1-5").unwrap_err().contains("13:00-17:00 or 1:00am-5:00am"));
}

#[test]
fn a_night_and_a_morning_are_in_no_doubt() {
    for text in [
        "18:00-08:00",
        "18:00-08:00; Sat, Sun",
        "9am-5am",
        "9:00-0:00",
        "9:00-11:00",
        "1-5, 9-12",
        "22-24, 1-5",
    ] {
        assert!(WrittenHours::read_entered(text).is_ok(), "{text}");
    }
    assert_eq!(Hours::read("except Mon 3:00-3:01").unwrap().share_of_week(), "167.9 of 168 hours a week");
}

#[test]
fn the_texts_of_a_list_are_judged_together() {
    assert!(
        doubts_of_list(&["mon-fri 20:00-07:00", "sat-sun"])[0].starts_with("doesn't name Mon 00:00-07:00")
    );
    assert!(doubts_of_list(&["mon-fri 20:00-07:00", "sat-sun", "mon 0:00-7:00"]).is_empty());
    assert_eq!(doubts_of_list(&["sun", "except 9:00-5:00"]).len(), 1);
}
