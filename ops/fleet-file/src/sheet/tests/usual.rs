//! Lists as people keep them: their headers, names, totals and logins.

use api::fleet::FleetSite;

use super::{read, refusal};
use crate::sheet::columns::NEEDED;
use crate::sheet::{ImportOptions, import};

/// `@` stands for a URL.
fn sites(sheet: &str) -> (Vec<FleetSite>, String) {
    let read = read(sheet.replace(";@", ";rtsp://camera.example/1")).unwrap();
    (read.value.file.fleet.sites, read.notes.join("\n"))
}

/// Each site and camera as `id=name`.
fn names(sheet: &str) -> String {
    let named = |id: &str, name: Option<&String>| name.map_or(id.to_owned(), |name| format!("{id}={name}"));
    let site = |site: &FleetSite| {
        let cameras: Vec<_> = site.cameras.iter().map(|one| named(&one.id, one.name.as_ref())).collect();
        format!("{}: {}", named(&site.id, site.labels.get("name")), cameras.join(", "))
    };
    sites(sheet).0.iter().map(site).collect::<Vec<_>>().join("; ")
}

#[test]
fn names_are_kept_and_go_to_whom_they_belong() {
    for (sheet, expected) in [
        ("Shop;Camera;URL\nKöln Süd;Tür;@\nbonn;door;@", "koeln-sued=Köln Süd: tuer=Tür; bonn: door"),
        ("Shop;Name;Camera;URL\n7;Ulm;a;@\n7;Ulm;b;@", "7=Ulm: a, b"),
        ("Shop;Camera;Name;URL\n7;a;Ulm;@\n7;b;Ulm;@", "7=Ulm: a, b"),
        ("Shop;Name;Camera;URL\n7;Ulm;a;@\n;;b;@", "7=Ulm: a, b"),
        ("Shop;Name;Camera;URL\n7;Door;a;@\n7;Till;b;@", "7: a=Door, b=Till"),
        ("Shop;Camera;Name;URL\n7;a;Door;@", "7: a=Door"),
        ("Shop;Camera;Name;URL\n7;a;\"Ulm\nOst\";@\n7;b;ULM\u{a0}Ost;@", "7=Ulm Ost: a, b"),
        ("Shop;Name;URL\n7;Door;@", "7: door=Door"),
        ("Name;Camera;URL\nUlm;a;@\nJena;a;@", "ulm=Ulm: a; jena=Jena: a"),
        ("Shop;Name;Camera Name;URL\n7;Ulm;Door;@", "7=Ulm: door=Door"),
        ("Shop;Name;Camera No;URL\n7;Ulm;1;@\n7;Ulm;2;@", "7=Ulm: 1, 2"),
        ("Filial-Nr.;Filialname;Kamera;RTSP-Adresse\n7;東京;a;@", "7=東京: a"),
        ("Store #;Store Name;Name;URL\n7;Ulm;Door;@", "7=Ulm: door=Door"),
        ("Site Name;Cam;URL\nUlm;a;@", "ulm=Ulm: a"),
        // The ids stay those that these sheets have always given.
        ("Store No;Store;Location Name;Camera No;Name;URL\n7;Ulm;Yard;1;Door;@", "ulm=Ulm: door=Door"),
        ("Site Name;Location;Label name;Camera;URL\nUlm;Yard;Ulm Mitte;a;@", "ulm=Ulm Mitte: a"),
        ("Site No;Site Name;Camera;URL\n7;Ulm;a;@", "ulm=Ulm: a"),
        ("Site ID;Site Name;Camera;URL\n7;Ulm;a;@", "7=Ulm: a"),
        ("Shop;Label name;Camera;URL\nUlm 1;Ulm Mitte;a;@", "ulm-1=Ulm Mitte: a"),
    ] {
        assert_eq!(names(sheet), expected, "{sheet}");
    }
    assert!(sites("Shop;Name;Camera;URL\n7;Ulm;a;@").1.contains("`Name` is read as the names of the sites"));
    let rows = ["1;Ulm;a", "1;Ulm;b", "2;Jena;a", "2;Jena;b", "3;Gera;a", "3;Gear;b"]
        .map(|row| format!("{row};rtsp://h/\n"));
    let misspelt = refusal(format!("Shop;Name;Camera;URL\n{}", rows.concat()));
    assert_eq!(misspelt, "line 7: Name differs from line 6, but is for the whole site");
}

#[test]
fn every_header_that_a_refusal_lists_is_taken() {
    for (at, (_, headers)) in NEEDED.iter().enumerate() {
        for header in *headers {
            let mut row = ["site", "camera", "url"];
            row[at] = header;
            let site = sites(&format!("{}\na;b;@", row.join(";"))).0.remove(0);
            assert_eq!((&*site.id, &*site.cameras[0].id), ("a", "b"), "{header}");
        }
    }
}

#[test]
fn rows_of_totals_are_skipped_but_no_camera_is() {
    let sheet = "Shop;Camera;URL;Mbps\nulm;a;@;2\nulm Ergebnis;1;;2,5\n;b;@\ntotal;1;@\nGrand total:;3 cameras;3;1.204";
    assert_eq!(names(sheet), "ulm: a, b; total: 1");
    assert!(sites(sheet).1.contains("line 3: this is a row of totals, so it is skipped, and so on 1 more"));
    assert_eq!(refusal("Shop;Camera;URL\nTotal;door;"), "line 2: the url is missing");
    assert_eq!(names("Shop;Camera;URL\ntotal;1;10.0.0.5"), "total: 1");
}

#[test]
fn a_login_is_moved_out_of_a_url() {
    let sheet = |row: &str| format!("site,camera,url,substream,user,password\na,b,{row}");
    for (row, password, note) in [
        ("rtsp://u:p#1@10.0.0.5/1", "p#1", "line 2: the login is moved"),
        ("rtsp://u:p%40ss@10.0.0.5/1,rtsp://u:p%40ss@10.0.0.5/2", "p@ss", "codes such as %40"),
        ("rtsp://u:100%@10.0.0.5/1,,u,100%", "100%", "moved"),
        ("rtsp://u@10.0.0.5/1,,,apart", "apart", "moved"),
    ] {
        let read = read(sheet(row)).unwrap();
        let camera = &read.value.file.fleet.sites[0].cameras[0];
        assert_eq!((&*camera.url, camera.username.as_deref()), ("rtsp://10.0.0.5/1", Some("u")), "{row}");
        assert!(camera.sub_url.as_ref().is_none_or(|url| url == "rtsp://10.0.0.5/2"), "{row}");
        assert_eq!(read.value.password_files["a.password"].0, password);
        let notes = read.notes.join("\n");
        assert!(notes.contains(note) && !notes.contains(password), "{notes}");
    }
    for (row, cause) in [
        ("rtsp://u:hunter2@10.0.0.5/1,,u,other", "differs from that in the other columns"),
        ("rtsp://u:hunter2@10.0.0.5/1,rtsp://v:hunter2@10.0.0.5/2", "has another login"),
        ("rtsp://u:hunter2@camera.example/a@b", "url contains a login"),
        ("rtsp://:hunter2@10.0.0.5/1", "url has a username that must have 1 to"),
    ] {
        let said = refusal(sheet(row));
        assert!(said.contains(cause) && !said.contains("hunter2"), "{row}: {said}");
    }
    let said = import(b"site,camera,url\na,b,rtsp://u:p@h/", &ImportOptions::default()).unwrap_err();
    assert!(said.to_string().contains("column C has passwords"), "{said}");
}

#[test]
fn a_proposed_network_has_no_camera_of_another_site() {
    let rows = [
        ("whole", "10.1.0.5", ""),
        ("whole", "10.1.1.5", ""),
        ("part", "10.2.0.5", ""),
        ("stated", "10.2.0.6", "10.2.0.6, 10.8.0.0/16 10.9.0.0/16"),
        ("public", "203.0.113.9:8554", ""),
        ("none", "10.3.0.5", "None"),
        ("twin-1", "192.168.1.5", ""),
        ("twin-2", "192.168.1.5:554", ""),
        ("named", "camera.example", ""),
        ("local", "169.254.1.1", ""),
    ];
    let rows = rows
        .iter()
        .enumerate()
        .map(|(at, (site, host, stated))| format!("{site};{at};rtsp://{host}/;{stated}\n"));
    let (sites, notes) = sites(&format!("Shop;Camera;URL;Camera network\n{}", rows.collect::<String>()));
    let networks: Vec<_> =
        sites.iter().map(|site| site.camera_networks.as_ref().map(|all| all.join(" "))).collect();
    let expected = [
        "10.1.0.0/24 10.1.1.0/24",
        "10.2.0.5/32",
        "10.2.0.6/32 10.8.0.0/16 10.9.0.0/16",
        "203.0.113.9/32",
        "",
    ];
    assert_eq!(networks[..5], expected.map(|ranges| Some(ranges.to_owned())));
    assert_eq!(networks[5..], [None, None, None, None]);
    for said in
        ["addresses for whole, part, public:", "at named, local:", "proposed for twin-1, twin-2, since"]
    {
        assert!(notes.contains(said), "{notes}");
    }
}
