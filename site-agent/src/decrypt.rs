//! `site-agent decrypt`: plain copies of a pulled disk's footage.

use anyhow::{Context, ensure};
use archive::decrypt::{DecryptReport, Names, Selection, decrypt};
use arguments::site::DecryptArgs;
use enroll::recovery_key::RecoveryKey;
use input::time::{Moment, Role};
use wire::UnixMicros;
use wire::time::rfc3339;

pub(crate) fn run(arguments: &DecryptArgs) -> anyhow::Result<bool> {
    service::cli::init_logging();
    let selection = selection(arguments)?;
    service::secret_memory::protect_command();
    let key = RecoveryKey::read(&arguments.recovery_key_file)?.hub_secret();
    let names = if arguments.dated_names { Names::Dated } else { Names::AsInArchive };
    let report = decrypt(&arguments.dir, key, &arguments.to, &selection, names)?;
    if arguments.json {
        println!("{}", serde_json::to_string(&report)?);
    } else {
        print(&report, arguments);
    }
    Ok(report.ok)
}

fn selection(arguments: &DecryptArgs) -> anyhow::Result<Selection> {
    let now = jiff::Timestamp::from_microsecond(wire::clock::wall().0)?
        .to_zoned_datetime(input::zone::of_machine());
    let read = |option: &'static str, text: &Option<String>, role: Role<'_>| {
        let moment =
            text.as_ref().map(|text| input::time::read(text, role, &now)).transpose().context(option)?;
        moment.iter().flat_map(|moment| &moment.notes).for_each(|note| eprintln!("note: {option}: {note}"));
        anyhow::Ok(moment)
    };
    let start = read("--from", &arguments.from, Role::Past)?;
    let end = read("--until", &arguments.until, Role::End(start.as_ref()))?;
    let [from, until] =
        [start, end].map(|moment| moment.map(|Moment { at, .. }| UnixMicros(at.as_microsecond())));
    if let Some((from, until)) = from.zip(until) {
        ensure!(from < until, "--until is {}, which is not after --from, {}", rfc3339(until), rfc3339(from));
    }
    Ok(Selection { cameras: arguments.cameras.clone(), from, until })
}

fn print(report: &DecryptReport, arguments: &DecryptArgs) {
    report.bad.iter().for_each(|bad| println!("BAD   {bad}"));
    for (stream, period) in &report.streams {
        println!("{stream}: from {} to {}", rfc3339(period.from_us), rfc3339(period.to_us));
    }
    if report.other_key > 0 {
        println!("{} files are encrypted for another recovery key", report.other_key);
    }
    if report.undated > 0 {
        println!(
            "{} files are left out, since their time can't be read; without --camera, --from and --until they are copied",
            report.undated
        );
    }
    println!(
        "wrote {} files to {}, which had {} already",
        report.files,
        arguments.to.display(),
        report.skipped
    );
}
