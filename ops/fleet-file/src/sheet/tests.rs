mod encodings;
mod other_purposes;
mod usual;

use api::fleet::{CAMERAS_MAX, SITES_MAX};
use input::Noted;
use rand::rngs::ChaCha12Rng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

use super::{ColumnChoices, ImportOptions, Imported, csv_line, import};
use crate::{Mistakes, toml_file};

const SAMPLE: &str = include_str!("../../samples/cameras.csv");

fn options() -> ImportOptions {
    ImportOptions { password_folder: Some("passwords".to_owned()), ..ImportOptions::default() }
}

fn read(bytes: impl AsRef<[u8]>) -> Result<Noted<Imported>, Mistakes> {
    import(bytes.as_ref(), &options())
}

fn refusal(bytes: impl AsRef<[u8]>) -> String {
    read(bytes).unwrap_err().to_string()
}

#[test]
fn lines_cells_and_labels_are_limited() {
    let with = |rest: String| refusal(format!("site,camera,url,labels\na,b,rtsp://10.0.0.1/,{rest}"));
    assert!(with("\n".repeat(1_100_001)).starts_with("it has more than 1100000 lines"));
    assert!(with(",".repeat(16_000_001)).starts_with("it has more than 16000000 cells"));
    let labels = with((0..65).map(|number| format!("a{number}=b;")).collect());
    assert_eq!(labels, "line 2: labels gives the site more than 64 labels");
}

#[test]
fn the_sample_becomes_a_file_without_passwords() {
    let Noted { value: Imported { file, password_files }, notes } = read(SAMPLE).unwrap();
    assert!(notes.len() == 1 && notes[0].starts_with("camera_networks is proposed"), "{notes:?}");
    let text = toml_file::write(&file);
    let expected = "[[site]]\nid = \"koeln-sued\"\nname = \"Köln Süd\"\nlabels = { region = \"west\" }\n\
                    camera_networks = [\"10.1.0.0/24\"]\ntime_zone = \"Europe/Berlin\"\n\
                    username = \"viewer\"\npassword_file = \"passwords/koeln-sued.password\"\n\n\
                    [[site.camera]]\nid = \"till-1\"\nname = \"Till 1\"\nurl = \"rtsp://10.1.0.11/stream1\"\n\
                    rate_mbit = 2.5\naudio = false\nkeep_days_max = 30\n\n[[site.camera]]\nid = \"tuer-aussen\"\n";
    assert!(text.contains(expected) && !text.contains("example-"), "{text}");
    assert_eq!(toml_file::read(text.as_bytes()).unwrap().value, file);
    let files: Vec<_> =
        password_files.iter().map(|(name, password)| format!("{name} {}", password.0)).collect();
    let expected = [
        "koeln-sued.password example-one",
        "leeds.cafe.password example-three",
        "leeds.till-1.password example-two",
    ];
    assert_eq!(files, expected);
    let without_folder = import(SAMPLE.as_bytes(), &ImportOptions::default()).unwrap_err().to_string();
    assert!(without_folder.contains("column E has passwords"), "{without_folder}");
}

#[test]
fn every_bad_row_is_named() {
    let said = refusal(
        "Cameras\r\n\r\nsite;camera;url;keep days;tier;user;password\r\n\
         ;a;rtsp://h/1\r\n\
         Shop 1;a;rtsp://h/1?password=hunter2;;warm\r\n\r\n\
         Shop 1;A;rtsp://h/1\r\n\
         shop_1;b;rtsp://h/1\r\n\
         shop 1;c;rtsp://h/1;1.500\r\n\
         shop 1;d;rtsp://h/1;;cold\r\n\
         shop 1;e;rtsp://h/1;;;u;hunter2;x\r\n\
         shop 1;f;rtsp://h/1;;;u;1,23E+11\r\n\
         shop 1;門;rtsp://h/1\r\n\
         shop 1;g;hunter2\r\n\
         shop 1;h\r\n\
         shop 1;\"i;rtsp://h/1\r\nshop 1;j;rtsp://h/1\r\n",
    );
    let expected = [
        "line 4: the site is missing",
        "line 5: url contains a login",
        "line 7: the camera gets the id `a`, as that on line 5",
        "line 8: the site `shop_1` gets the id `shop-1`, as `Shop 1` on line 5",
        "line 9: keep days has a point or comma before three digits",
        "line 10: tier differs from line 5",
        "line 11: column H has text but no header",
        "line 12: password was shortened",
        "line 13: the camera has letters that an id can't have",
        "line 14: url is not a URL",
        "line 15: the url is missing",
        "line 16: a quote isn't closed",
    ];
    assert_eq!(said.lines().count(), expected.len(), "{said}");
    assert!(said.lines().zip(expected).all(|(line, start)| line.starts_with(start)), "{said}");
    assert!(!said.contains("hunter2"), "{said}");
}

#[test]
fn a_wrong_file_is_refused_with_the_cause() {
    let sites: String = (0..=SITES_MAX).map(|number| format!("{number},a,rtsp://h/\n")).collect();
    for (text, cause) in [
        ("PK\x03\x04rest".to_owned(), "it is a workbook"),
        (String::new(), "is a header: one must name at least these columns: site (Site, Shop, "),
        ("site,camera,url\n".to_owned(), "no camera below"),
        ("site,camera\na,b".to_owned(), "lacks the column `url`: call it one of URL, RTSP, "),
        ("site,camera,url,pasword\n".to_owned(), "did you mean `password`?"),
        ("site,shop,camera,url\n".to_owned(), "`site` and `shop` mean the same"),
        ("a,b,rtsp://h/\nsite,camera,url\na,c,rtsp://h/".to_owned(), "line 1: this camera is above"),
        (format!("site,camera,url\n{sites}"), "more than 5000 sites"),
        (format!("site,camera,url\n{}", "a\n".repeat(CAMERAS_MAX + 1)), "more than 60000 cameras"),
    ] {
        assert!(refusal(&text).contains(cause), "{cause}: {}", refusal(&text));
    }
}

#[test]
fn what_is_guessed_or_left_out_is_said() {
    let text = "site,camera,name,url,Region,tags\na,b,Касса у входа,rtsp://h/,north,size=s\n,c,,rtsp://h/\n";
    let notes = read(text).unwrap().notes.join("\n");
    for said in ["aren't read: `Region`", "line 3: the site is empty", "a host name"] {
        assert!(notes.contains(said), "{notes}");
    }
    let columns = ColumnChoices { labels: vec!["region".to_owned()], ignored: Vec::new() };
    let stated = import(text.as_bytes(), &ImportOptions { columns, ..options() });
    let Noted { value, notes } = stated.unwrap();
    let site = &value.file.fleet.sites[0];
    assert_eq!((notes.len(), site.cameras[0].name.as_deref()), (2, Some("Касса у входа")));
    assert_eq!((&*site.labels["region"], &*site.labels["size"]), ("north", "s"));
}

#[test]
fn a_space_before_a_password_counts_unless_the_header_has_one_too() {
    for (header, expected) in [(",password", " secret"), (", password", "secret")] {
        let imported = read(format!("site,camera,url,user{header}\na,b,rtsp://h/,u, secret")).unwrap();
        assert_eq!(imported.value.password_files["a.password"].0, expected);
    }
}

#[test]
fn a_written_cell_is_no_formula() {
    let line = csv_line(&["=1+1", " @a", "-2", "a;=\"b\"", "plain"]);
    assert_eq!(line, "\"'=1+1\",\"' @a\",\"'-2\",\"a;=\"\"b\"\"\",\"plain\"\r\n");
}

/// The sample as another person or program might have saved it.
fn vary(rng: &mut ChaCha12Rng, spoilt_row: Option<usize>) -> Vec<u8> {
    let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(SAMPLE.as_bytes());
    let mut rows: Vec<Vec<String>> = reader.deserialize().map(Result::unwrap).collect();
    let respell: [fn(&str) -> String; 4] =
        [str::to_uppercase, str::to_lowercase, |name| format!(" {} ", name.replace(' ', "_")), str::to_owned];
    rows[0][0] = (*["Site", "Shop", "Store ID"].choose(rng).unwrap()).to_owned();
    rows[0].iter_mut().for_each(|name| *name = respell.choose(rng).unwrap()(name));
    let (is_merged, has_commas) = (rng.random_bool(0.3), rng.random_bool(0.5));
    let [yes, no] = *[["Yes", "No"], ["TRUE", "FALSE"], ["1", "0"], ["ja", "nein"]].choose(rng).unwrap();
    for at in (1..rows.len()).rev() {
        if is_merged && rows[at][0] == rows[at - 1][0] {
            [0, 8, 9].into_iter().for_each(|column| rows[at][column].clear());
        }
        let row = &mut rows[at];
        row[6] = if row[6] == "yes" { yes } else { no }.to_owned();
        for column in [5, 7].into_iter().filter(|_| has_commas) {
            row[column] = row[column].replace('.', ",");
        }
        if spoilt_row == Some(at) {
            row[5] = "fast".to_owned();
        }
    }
    // Columns beyond the sample's are empty.
    let mut order: Vec<usize> = (0..rows[0].len() + rng.random_range(0..3)).collect();
    order.shuffle(rng);
    let (separator, end) =
        (*[",", ";", "\t"].choose(rng).unwrap(), *["\n", "\r\n", "\r"].choose(rng).unwrap());
    let quotes_all = rng.random_bool(0.3);
    let mut lines = Vec::new();
    lines.extend(rng.random_bool(0.2).then(|| format!("sep={separator}")));
    lines.extend(rng.random_bool(0.4).then(|| format!("Cameras, by site{separator}{separator}")));
    for row in &rows {
        lines.extend(rng.random_bool(0.2).then(|| separator.repeat(rng.random_range(0..12))));
        let cell = |column: &usize| match row.get(*column).map_or("", String::as_str) {
            text if quotes_all || text.contains(separator) => format!("\"{text}\""),
            text => text.to_owned(),
        };
        lines.push(order.iter().map(cell).collect::<Vec<_>>().join(separator));
    }
    let text = lines.join(end) + if rng.random() { end } else { "" };
    match rng.random_range(0..5) {
        0 => format!("\u{feff}{text}").into_bytes(),
        1 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        2 => format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
        3 => encoding_rs::WINDOWS_1252.encode(&text).0.into_owned(),
        _ => text.into_bytes(),
    }
}

#[test]
fn variations_give_the_same_fleet_or_name_the_cause() {
    let expected = read(SAMPLE).unwrap().value;
    for seed in 0..400 {
        let mut rng = ChaCha12Rng::seed_from_u64(seed);
        let spoilt_row = (seed % 4 == 0).then(|| rng.random_range(1..6));
        let bytes = vary(&mut rng, spoilt_row);
        let shown = format!("seed {seed}:\n{}", String::from_utf8_lossy(&bytes));
        let encoding = str::from_utf8(&bytes).is_err().then_some("windows-1252");
        let read = import(&bytes, &ImportOptions { encoding: encoding.map(str::to_owned), ..options() });
        if spoilt_row.is_none() {
            assert_eq!(read.map(|read| read.value).as_ref(), Ok(&expected), "{shown}");
            continue;
        }
        let text = super::text::decode(&bytes, encoding).unwrap();
        let line = text.lines().position(|line| line.contains("fast")).map(|index| index + 1);
        let found = read.unwrap_err().found;
        let is_named = found[0].line == line && found[0].message.contains("must be a number");
        assert!(found.len() == 1 && is_named, "{found:?}, {shown}");
    }
}

#[test]
fn a_partner_is_named_as_its_site_is_and_survives_the_file() {
    let sheet = |second: &str| {
        format!(
            "site,camera,url,Partner,Partner cameras,Partner stream\n\
             Köln Süd,Till 1,rtsp://10.0.0.1/1,Köln Nord,Till 1; Tür,Sub\nKöln Süd,Tür,rtsp://10.0.0.2/1,{second}\n"
        )
    };
    let file = read(sheet("köln nord")).unwrap().value.file;
    let text = toml_file::write(&file);
    let expected =
        "partner = \"koeln-nord\"\npartner_cameras = [\"till-1\", \"tuer\"]\npartner_stream = \"sub\"\n";
    assert!(text.contains(expected), "{text}");
    assert_eq!(toml_file::read(text.as_bytes()).unwrap().value, file);
    assert_eq!(refusal(sheet("Leeds")), "line 3: Partner differs from line 2, but is for the whole site");
}
