//! A case's files in the object store: `cases/EXPORT/FILE-PIECE`, both by number, each piece sealed by itself.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read};
use std::ops::Range;

use decide::control::cases::{CaseFile, CaseRecord};
use serve::CaseFileReader;
use store::{Listed, Store, StoreError};
use tokio::runtime::Handle;

use super::folder::{PIECE_BYTES, Pieces, off_runtime, verified};

const FOLDER: &str = "cases";

fn names(id: &str, number: usize, file: &CaseFile) -> Vec<String> {
    (0..file.bytes.div_ceil(PIECE_BYTES)).map(|piece| format!("{FOLDER}/{id}/{number}-{piece}")).collect()
}

/// `number` is the file's place in its case. The caller checks the store's marker before and after.
pub(super) async fn upload(
    store: &Store,
    id: &str,
    (number, file): (usize, &CaseFile),
    mut pieces: Pieces,
) -> anyhow::Result<()> {
    for name in names(id, number, file) {
        let piece = pieces.next().await?.ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        let (keyring, sealed_as) = (store.keyring(), name.clone());
        let object = off_runtime(move || Ok(keyring.seal_object(&sealed_as, &piece))).await?;
        store.bucket().put(&name, object.into()).await?;
    }
    Ok(())
}

/// Fails at once if the store or the part's beginning isn't there. `on_damage` is called if the store has lost or altered a piece.
pub(super) async fn open(
    store: &Store,
    id: &str,
    (number, file): (usize, &CaseFile),
    part: Range<u64>,
    on_damage: impl Fn() + Clone + Send + 'static,
) -> Result<CaseFileReader, StoreError> {
    let names = Vec::from_iter(names(id, number, file).into_iter().skip((part.start / PIECE_BYTES) as usize));
    if let Some(first) = names.first()
        && let Err(error) = store.bucket().get_range(first, 0..1).await
    {
        if is_loss(&error) {
            on_damage();
        }
        return Err(error);
    }
    let reader = StoredFile {
        store: store.clone(),
        runtime: Handle::current(),
        names: names.into_iter(),
        piece: Cursor::default(),
        skipped: part.start % PIECE_BYTES,
        on_damage: on_damage.clone(),
    };
    // Each piece is sealed, so a part is intact too.
    match part == (0..file.bytes) {
        true => Ok(verified(reader, file, on_damage)),
        false => Ok(Box::new(reader.take(part.end - part.start))),
    }
}

fn is_loss(error: &StoreError) -> bool {
    matches!(error, StoreError::NotFound(_) | StoreError::Damaged(_))
}

struct StoredFile<F> {
    store: Store,
    runtime: Handle,
    names: std::vec::IntoIter<String>,
    piece: Cursor<Vec<u8>>,
    /// Of the next piece.
    skipped: u64,
    on_damage: F,
}

impl<F: Fn()> Read for StoredFile<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.piece.read(buffer)?;
        let Some(name) = (count == 0).then(|| self.names.next()).flatten() else { return Ok(count) };
        let object = self.runtime.block_on(self.store.bucket().get(&name));
        let piece = object.and_then(|object| self.store.keyring().open_object(&name, &object));
        if piece.as_ref().is_err_and(is_loss) {
            (self.on_damage)();
        }
        self.piece = Cursor::new(piece.map_err(io::Error::other)?);
        self.piece.set_position(std::mem::take(&mut self.skipped));
        self.piece.read(buffer)
    }
}

/// The objects of each export.
pub(super) async fn list(store: &Store) -> Result<BTreeMap<String, Vec<Listed>>, StoreError> {
    let mut all = BTreeMap::<String, Vec<Listed>>::new();
    for object in store.bucket().list(FOLDER, None).await? {
        let id = object.name.split('/').nth(1).unwrap_or_default().to_owned();
        all.entry(id).or_default().push(object);
    }
    // An unmounted folder looks empty.
    store.check_marker().await?;
    Ok(all)
}

/// `objects` are sorted by name.
pub(super) fn has_all(id: &str, case: &CaseRecord, objects: &[Listed]) -> bool {
    let mut wanted = case.files.iter().enumerate().flat_map(|(number, file)| names(id, number, file));
    wanted.all(|name| objects.binary_search_by(|object| object.name.cmp(&name)).is_ok())
}
