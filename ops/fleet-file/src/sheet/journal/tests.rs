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
fn text_in_a_column_of_amounts_gets_a_warning_unless_the_column_is_named_a_field() {
    let text =
        "time;total;cashier\n2026-11-22 09:00;5;7\n2026-11-22 09:01;#DIV/0!;Jana\n2026-11-22 09:02;6;Mia\n";
    let warnings = |options| read_journal(text.as_bytes(), &options).unwrap().value.warnings;
    let [warning] = &warnings(JournalOptions::default())[..] else { panic!("not one warning") };
    assert!(warning.starts_with("`total` is text in 1 of 3 rows, such as `#DIV/0!` on line 3,"), "{warning}");
    let columns = vec!["total=field".parse().unwrap()];
    assert!(warnings(JournalOptions { columns, ..JournalOptions::default() }).is_empty());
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

/// Returns the choice that each warning advises.
fn advice(text: &str, choices: &[&str]) -> Vec<String> {
    let warnings = read_journal(text.as_bytes(), &choosing(choices)).unwrap().value.warnings;
    let advised = |warning: &String| {
        let (_, rest) = warning.split_once("--column '").unwrap();
        rest.split_once('\'').unwrap().0.to_owned()
    };
    warnings.iter().map(advised).collect()
}

#[test]
fn a_column_gets_no_meaning_unasked_but_a_warning_names_the_option_that_gives_it() {
    let text = "Date,Time,AM/PM,Time Zone,Event Type,Total\n\
                11/22/2026,2:05,PM,America/Chicago,Refund,5\n11/22/2026,12:10,AM,EST,Sale,7\n";
    assert_eq!(
        read(text, &choosing(&[])).unwrap()[0],
        "2026-11-22T02:05:00 sale: am_pm PM, event_type Refund, time_zone America/Chicago, total 5"
    );
    let advised = ["AM/PM=am-pm", "Time Zone=zone", "Event Type=kind"];
    assert_eq!(advice(text, &[]), advised);
    assert_eq!(
        read(text, &choosing(&advised)).unwrap(),
        ["2026-11-22T20:05:00Z refund: total 5", "2026-11-22T05:10:00Z sale: total 7"]
    );
    assert!(advice(text, &advised).is_empty());
    assert!(advice(text, &["am pm=field", "time_zone=IGNORE", "Event Type = field"]).is_empty());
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
