use super::*;

fn read(text: &str, options: &JournalOptions) -> Result<Vec<String>, String> {
    let entries =
        read_journal(text.as_bytes(), options).map_err(|mistakes| mistakes.to_string())?.value.entries;
    let show = |JournalEntry { event, .. }| {
        format!("{} {}: {}", event.start.unwrap_or_default(), event.details.kind, event.details.words())
    };
    Ok(entries.into_iter().map(show).collect())
}

#[test]
fn a_journal_reads_the_same_however_a_spreadsheet_has_saved_it() {
    let expected = [
        "2026-11-03T14:05:30 refund: cashier 7, total -51.5",
        "2026-11-22T09:00:00 sale: cashier Jörg, total 1200",
    ];
    for text in [
        "time,kind,total,cashier\n2026-11-03 14:05:30,refund,-51.50,7\n2026-11-22T09:00:00,,1200,Jörg\n",
        "\u{feff}Journal\r\nDate:;22.11.2026\r\n\r\nDatum;Uhrzeit;Art;Total;Cashier;\r\n03.11.26;14:05:30;Refund;51,50- €;007;\r\n22.11.26;9:00;Sale;1.200;Jörg\r\nSumme;;;1.148,50\r\n",
        "Date\tType\tTOTAL\tCashier\n11/3/2026 2:05:30 PM\tREFUND\t($51.50)\t'007\n11/22/2026 9:00 AM\tsale\t$1,200\t Jörg \n",
    ] {
        assert_eq!(read(text, &JournalOptions::default()).unwrap(), expected, "{text}");
    }
}

#[test]
fn a_journal_in_another_encoding_is_refused_until_that_is_named() {
    let bytes = b"time;cashier\r\n2026-11-22 09:00;Jana\r\n2026-11-22 09:05;Dvo\xf8\xe1k\r\n";
    let refused = read_journal(bytes, &JournalOptions::default()).err().unwrap().to_string();
    let ways_out = "line 3: this is not UTF-8 text: save the file as CSV UTF-8, or give its --encoding";
    assert!(refused.starts_with(ways_out), "{refused}");
    let options = JournalOptions { encoding: Some("windows-1250".to_owned()), ..JournalOptions::default() };
    let entries = read_journal(bytes, &options).unwrap().value.entries;
    assert_eq!(entries[1].event.details.words(), "cashier Dvořák");
}

#[test]
fn text_in_a_column_of_amounts_is_refused_unless_the_column_is_named_a_field() {
    for (totals, cause) in [
        (["5", "#DIV/0!", "6"], "`total` is text in 1 of 3 rows, such as `#DIV/0!` on line 3,"),
        (["#N/A", "#N/A", "6"], "such as `#N/A` on line 2,"),
        (["open", "open", "6,50"], "such as `open` on line 2,"),
        (["5", "open", "6"], "such as `open` on line 3,"),
    ] {
        let rows = totals
            .iter()
            .zip(["7", "8", "Mia"])
            .map(|(total, cashier)| format!("2026-11-22 09:00;{total};{cashier}\n"));
        let text = format!("time;total;cashier\n{}", rows.collect::<String>());
        let refusal = read(&text, &JournalOptions::default()).unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
        assert_eq!(read(&text, &choosing(&["total=field"])).unwrap().len(), 3);
    }
}

#[test]
fn what_could_be_read_in_two_ways_is_refused_until_an_option_decides() {
    let text = "time;total\n03/04/2026 14:05;1.200\n";
    let mut options = JournalOptions::default();
    assert!(read(text, &options).unwrap_err().contains("line 2: `1.200` may have a fraction"));
    options.decimal_mark = Some(DecimalMark::Point);
    assert!(read(text, &options).unwrap_err().contains("--date-order"));
    options.date_order = Some(DateOrder::DayFirst);
    assert_eq!(read(text, &options).unwrap(), ["2026-04-03T14:05:00 sale: total 1.2"]);
}

#[test]
fn no_row_is_dropped_or_dated_by_guessing() {
    for (row, cause) in [
        ("14:05,5", "no day with a time"),
        ("2026-11-22,5", "no day with a time"),
        (",5", "no day with a time"),
        ("2026-11-22 14:05,51,50", "column C has no header"),
        ("2026-11-22 14:05,1.2E+11", "shortened"),
        ("2026-11-22 14:05,\"5\n2026-11-22 14:06,6", "quote"),
    ] {
        let refusal = read(&format!("time,total\n{row}\n"), &JournalOptions::default()).unwrap_err();
        assert!(refusal.starts_with("line 2") && refusal.contains(cause), "{refusal}");
    }
}

#[test]
fn spellings_of_a_kind_are_one_kind() {
    let kinds = ["Rückgabé", "RU\u{308}CKGABE\u{301}", "rueckgabe."].map(super::without_accents);
    assert_eq!(kinds, ["rueckgabe"; 3]);
}

fn choosing(choices: &[&str]) -> JournalOptions {
    let columns = choices.iter().map(|choice| choice.parse().unwrap()).collect();
    JournalOptions { columns, ..JournalOptions::default() }
}

/// Returns each choice that a refusal advises.
fn advice(text: &str, choices: &[&str]) -> Vec<String> {
    let refusal = read(text, &choosing(choices)).err().unwrap_or_default();
    let advised = |rest: &str| rest.split_once('\'').unwrap().0.to_owned();
    refusal.split("--column '").skip(1).map(advised).collect()
}

#[test]
fn columns_for_the_kind_the_half_of_the_day_and_the_zone_are_read() {
    let text = "Date,Time,AM/PM,Time Zone,Event Type,Total\n\
                11/22/2026,2:05,PM,America/Chicago,Refund,5\n11/22/2026,12:10,AM,EST,Sale,7\n";
    assert_eq!(
        read(text, &choosing(&[])).unwrap(),
        ["2026-11-22T20:05:00Z refund: total 5", "2026-11-22T05:10:00Z sale: total 7"]
    );
    assert_eq!(
        read(text, &choosing(&["am pm=field", "time_zone=IGNORE", "Event Type = field"])).unwrap()[0],
        "2026-11-22T02:05:00 sale: am_pm PM, event_type Refund, total 5"
    );
    for (text, cause) in [
        (
            "Time,TZ\n2026-07-01 14:05,EST\n",
            "`EST` is out of season on that day: write -05:00 or America/New_York",
        ),
        ("Time,,Total\n2026-07-01 2:05,PM,5\n", "column B has no header"),
    ] {
        let refusal = read(text, &choosing(&[])).unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
    }
}

/// Returns the times of day in UTC of a journal from the night in which Berlin's clocks go back, at 01:00 UTC.
fn placed(times: &[&str]) -> Result<Vec<String>, String> {
    let rows: String = times.iter().map(|time| format!("25.10.2026;{time}\n")).collect();
    let text = format!("Date;Time\n{rows}");
    let mut journal = read_journal(text.as_bytes(), &JournalOptions::default()).unwrap().value;
    let berlin = input::zone::named("Europe/Berlin").unwrap();
    journal.place_repeated_hour(Some(&berlin)).map_err(|mistakes| mistakes.to_string())?;
    let now = jiff::Timestamp::UNIX_EPOCH.to_zoned_datetime(berlin);
    let sent = |entry: &JournalEntry| {
        let start = entry.event.start.as_deref().unwrap();
        input::time::read(start, input::time::Role::Start, &now).unwrap().at.strftime("%H:%M").to_string()
    };
    Ok(journal.entries.iter().map(sent).collect())
}

#[test]
fn rows_of_the_hour_that_comes_twice_are_placed_by_their_order_or_refused() {
    let mut times = ["01:50", "02:20", "02:50", "02:05", "02:40", "03:10"];
    let mut expected = ["23:50", "00:20", "00:50", "01:05", "01:40", "02:10"];
    assert_eq!(placed(&times).unwrap(), expected);
    times.reverse();
    expected.reverse();
    assert_eq!(placed(&times).unwrap(), expected);
    assert_eq!(placed(&["01:50", "02:20 +01:00", "02:40"]).unwrap(), ["23:50", "01:20", "01:40"]);
    for open in [&["01:50", "02:20", "03:10"][..], &["02:50", "02:05"], &["03:10", "02:50", "02:05", "04:00"]]
    {
        let refusal = placed(open).unwrap_err();
        assert!(refusal.contains("write +02:00 after it for the first time, or +01:00"), "{refusal}");
    }
}

#[test]
fn rows_with_a_zone_of_their_own_are_placed_too_and_the_second_hour_has_keys_of_its_own() {
    let rows = ["01:50", "02:40", "02:45", "02:40"].map(|time| format!("2026-10-25 {time},Europe/Berlin\n"));
    let text = format!("Time,TZ\n{}", rows.concat());
    let entries = read_journal(text.as_bytes(), &JournalOptions::default()).unwrap().value.entries;
    assert_eq!(entries[3].event.start.as_deref(), Some("2026-10-25T01:40:00Z"));
    assert_ne!(entries[1].key_time, entries[3].key_time);
}

#[test]
fn columns_are_doubted_by_their_values_too_and_ordinary_ones_are_not() {
    for (header, row, advised) in [
        ("Time,What", "2026-11-22 14:05,Rückgabe", Some("What=kind")),
        ("Time,Type,What", "2026-11-22 14:05,Cash,Void", Some("What=kind")),
        ("Time,Belegart", "2026-11-22 14:05,R", Some("Belegart=kind")),
        ("Time,Offset", "2026-11-22 14:05,+01:00", Some("Offset=zone")),
        ("Date,Sale Time", "2026-11-22 00:00:00,14:05", Some("Sale Time=time")),
        ("Time,Type,Reason", "2026-11-22 14:05,Refund,Return", None),
        ("Time,Payment Type,Transaction,Total,Cashier,Zone", "2026-11-22 14:05,Cash,17,-5,Ann,Bar", None),
    ] {
        assert_eq!(advice(&format!("{header}\n{row}\n"), &[]), Vec::from_iter(advised), "{header}");
    }
}

#[test]
fn a_choice_finds_the_header_displaces_another_column_and_is_reported() {
    let text = "Journal\nBooked (UTC);Type;Event;Card;\n2026-11-22 14:05;Cash;Refund;4711\n";
    let options = choosing(&["Booked (UTC)=time", "event=kind", "card=ignore"]);
    assert_eq!(read(text, &options).unwrap(), ["2026-11-22T14:05:00Z refund: type Cash"]);
    let columns = read_journal(text.as_bytes(), &options).unwrap().value.columns;
    assert_eq!(
        columns.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            "`Booked (UTC)` is the time, in UTC",
            "`Type` is the field `type`",
            "`Event` is the kind",
            "`Card` is left out"
        ]
    );
}

#[test]
fn a_choice_that_does_not_fit_is_refused_with_its_cause() {
    let text = "Time,TZ,Total,Empty\n2026-11-22 14:05,CST,5\n";
    for (choices, cause) in [
        (&["Tiem=time"][..], "there is no column `Tiem`"),
        (&["TZ=kind", "Total=kind"], "`Total` means the same"),
        (&["TZ=zone"], "line 2: `CST` names no single time zone"),
        (&["Total=am-pm"], "line 2: the column `Total` says neither AM nor PM"),
        (&["Empty=am-pm"], "neither AM nor PM"),
    ] {
        let refusal = read(text, &choosing(choices)).unwrap_err();
        assert!(refusal.contains(cause), "{refusal}");
    }
    assert!(["Type", "Type=sort", "=kind"].iter().all(|typed| typed.parse::<ColumnChoice>().is_err()));
}
