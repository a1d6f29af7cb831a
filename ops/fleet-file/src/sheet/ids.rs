//! Makes ids of names.

/// Latin letters with marks, in lower case.
const LETTERS: &[(&str, &str)] = &[
    ("àáâãåāăą", "a"),
    ("äæ", "ae"),
    ("çćč", "c"),
    ("ďđð", "d"),
    ("èéêëēėęě", "e"),
    ("ğģ", "g"),
    ("ìíîïīįı", "i"),
    ("ķ", "k"),
    ("łľĺļ", "l"),
    ("ñńňņ", "n"),
    ("òóôõøőō", "o"),
    ("öœ", "oe"),
    ("řŕ", "r"),
    ("śšşș", "s"),
    ("ß", "ss"),
    ("ťţț", "t"),
    ("þ", "th"),
    ("ùúûůűūų", "u"),
    ("ü", "ue"),
    ("ýÿ", "y"),
    ("źżž", "z"),
];

/// `Köln Süd 2` becomes `koeln-sued-2`. The error is the end of a sentence about the name.
pub(super) fn slug(name: &str) -> Result<String, String> {
    let mut id = String::new();
    for letter in input::pasted::plain(name).to_lowercase().chars() {
        match letter {
            'a'..='z' | '0'..='9' => id.push(letter),
            // macOS may save a letter and its mark apart.
            '\u{308}' if id.ends_with(['a', 'o', 'u']) => id.push('e'),
            '\u{300}'..='\u{36f}' | '\'' | '’' => {}
            _ if letter.is_alphanumeric() => match LETTERS.iter().find(|(marked, _)| marked.contains(letter))
            {
                Some((_, plain)) => id += plain,
                None => {
                    return Err("has letters that an id can't have: write it with a-z and 0-9; a camera's \
                                name can go into a column `name`"
                        .into());
                }
            },
            _ if id.is_empty() || id.ends_with('-') => {}
            _ => id.push('-'),
        }
    }
    let id = id.trim_end_matches('-');
    wire::id::check_slug(id).map_err(|_| "must have 1 to 63 letters and digits, to become an id")?;
    Ok(id.to_owned())
}
