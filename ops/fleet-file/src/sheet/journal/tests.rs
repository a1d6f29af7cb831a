use super::*;

fn read(text: &str, options: &JournalOptions) -> Result<Vec<String>, String> {
    let entries = read_journal(text.as_bytes(), options).map_err(|mistakes| mistakes.to_string())?.value;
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
