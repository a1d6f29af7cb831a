//! What the files of a job lack of the footage that was recorded in its period.
//!
//! A moment is left out if some stream of the camera has recorded it, or may have, and no file has it. So a moment that is only
//! in a file of the sub stream counts as there.

use api::footage::{CaseStill, CutCopy, FileFacts, Job, JobPart, LeftOut, Omission};
use media::proof::{DeclaredGap, Report};
use wire::{RangeSet, StreamId, TimeRange, UnixMicros};

use super::create::recorder_choice;
use super::story;
use crate::context::app::ApiState;
use crate::context::stand_ins::{Exportable, periods, times, with_pictures};
use crate::http::error::ApiError;

/// What has become of one stream of a camera or clip.
pub(super) struct StreamOutcome {
    in_file: RangeSet,
    /// The gaps in which the recorder was down. They explain that time also for a stream that no standby has taken over.
    recorder_down: RangeSet,
    left_out: Vec<LeftOut>,
}

impl StreamOutcome {
    /// By the check of the file as it is on the disk. `lacks_unseen` is that of [`FileFacts`].
    pub(super) fn of_file(camera: &str, report: &Report, lacks_unseen: bool) -> Self {
        let file = FileFacts { lacks_unseen, has_misdated: !report.clock.is_empty() };
        let time = |gap: &DeclaredGap| TimeRange::new(UnixMicros(gap.from_us), UnixMicros(gap.to_us));
        let left_out = report.gaps.iter().filter_map(|gap| {
            let reason = file.omission(&gap.state, gap.cause.as_deref())?;
            Some(LeftOut::new(camera, time(gap), reason, &gap.detail))
        });
        let whole = times([TimeRange::new(UnixMicros(report.from_us), UnixMicros(report.to_us))]);
        let down = report.gaps.iter().filter(|gap| gap.cause.as_deref() == Some("host_down"));
        Self {
            recorder_down: times(down.map(time)),
            in_file: whole.difference(&times(report.gaps.iter().map(time))),
            left_out: left_out.collect(),
        }
    }

    fn without_file(stream: &StreamId, Exportable { here, mut left_out }: Exportable) -> Self {
        let detail = format!("stream {}", stream.stream());
        left_out.extend(
            periods(&here).map(|time| LeftOut::new(stream.camera(), time, Omission::NoFile, &detail)),
        );
        Self { in_file: RangeSet::new(), recorder_down: RangeSet::new(), left_out }
    }
}

/// The outcomes of all streams of a camera or clip, the requested one first.
pub(super) struct PartOutcome(Vec<StreamOutcome>);

impl PartOutcome {
    /// In order of time. `cut_copy` makes up for what is withheld from an original.
    pub(super) fn left_out(&self, clip: Option<usize>, cut_copy: Option<&CutCopy>) -> Vec<LeftOut> {
        let made = cut_copy.filter(|copy| copy.file.is_some());
        let in_cut_copy = times(made.map(|copy| TimeRange::new(copy.from_us, copy.to_us)));
        let mut settled = self.0.iter().fold(RangeSet::new(), |all, stream| all.union(&stream.in_file));
        let down = self.0.iter().fold(RangeSet::new(), |all, stream| all.union(&stream.recorder_down));
        let mut all = Vec::new();
        for (index, stream) in self.0.iter().enumerate() {
            for one in &stream.left_out {
                let time = times([one.time()]);
                let mut lacking = time.difference(&settled);
                match one.reason {
                    Omission::Withheld => lacking = lacking.difference(&in_cut_copy),
                    Omission::Unreported => lacking = lacking.difference(&down),
                    _ => {}
                }
                if index > 0 {
                    lacking = with_pictures(&lacking);
                }
                let piece =
                    |time: TimeRange| LeftOut { clip, from_us: time.start, to_us: time.end, ..one.clone() };
                all.extend(periods(&lacking).map(piece));
                time.iter().for_each(|range| settled.insert(range));
            }
        }
        all.sort_by_key(|one| one.from_us);
        LeftOut::joined(all)
    }
}

impl ApiState {
    /// `files` are the outcomes of the part's streams that have a file.
    pub(super) fn outcome_of_part(
        &self,
        job: &Job,
        part: &JobPart<'_>,
        mut files: Vec<(StreamId, StreamOutcome)>,
    ) -> Result<PartOutcome, ApiError> {
        let choice = recorder_choice(job)?;
        let outcome = |stream: StreamId| {
            if let Some(index) = files.iter().position(|(of, _)| *of == stream) {
                return files.swap_remove(index).1;
            }
            let found = Exportable::of(&self.footage_of_job(job, &stream), part.range, choice.as_ref());
            // A stream that can't be read must not cost the files of the others.
            let found = found.unwrap_or_else(|error| Exportable {
                here: RangeSet::new(),
                left_out: vec![LeftOut::new(
                    stream.camera(),
                    part.range,
                    Omission::Damaged,
                    &error.to_string(),
                )],
            });
            StreamOutcome::without_file(&stream, found)
        };
        Ok(PartOutcome(self.streams_of_job(job, part.stream).into_iter().map(outcome).collect()))
    }

    /// The streams from which a job takes the footage of a camera, the best first.
    pub(super) fn streams_of_job(&self, job: &Job, requested: &StreamId) -> Vec<StreamId> {
        let others = job.other_streams.then(|| self.other_streams(&self.known(), (&job.site, requested)));
        [requested.clone()].into_iter().chain(others.into_iter().flatten()).collect()
    }

    /// `None` if the still was made, or if nothing was recorded at its moment.
    pub(super) fn left_out_still(&self, job: &Job, still: &CaseStill) -> Result<Option<LeftOut>, ApiError> {
        let Some(why) = &still.no_file else { return Ok(None) };
        let (stream, range) = story::footage_of_still(self, job, &still.moment)?;
        let part = JobPart { stream: &stream, range, clip: None, note: "" };
        let streams = self.outcome_of_part(job, &part, Vec::new())?.0;
        let reason = streams.iter().find_map(|stream| stream.left_out.first()).map(|one| one.reason);
        Ok(reason
            .map(|reason| LeftOut::new(stream.camera(), range, reason, &format!("no still was made: {why}"))))
    }
}

#[cfg(test)]
mod tests {
    use api::footage::StillFile;

    use super::*;

    fn time(from_ms: i64, to_ms: i64) -> TimeRange {
        TimeRange::from_micros(from_ms * 1000, to_ms * 1000)
    }

    fn stream(in_file: &[(i64, i64)], left_out: &[(i64, i64, Omission)]) -> StreamOutcome {
        let left_out =
            left_out.iter().map(|&(from, to, reason)| LeftOut::new("till", time(from, to), reason, ""));
        StreamOutcome {
            in_file: times(in_file.iter().map(|&(from, to)| time(from, to))),
            recorder_down: RangeSet::new(),
            left_out: left_out.collect(),
        }
    }

    fn left_out(streams: Vec<StreamOutcome>, cut_copy: Option<&CutCopy>) -> Vec<(TimeRange, Omission)> {
        PartOutcome(streams).left_out(None, cut_copy).iter().map(|one| (one.time(), one.reason)).collect()
    }

    #[test]
    fn a_moment_is_left_out_once_and_only_if_no_stream_has_it_in_a_file() {
        let main = || stream(&[(0, 2000)], &[(2000, 5000, Omission::AtSite), (5000, 9000, Omission::AtSite)]);
        assert_eq!(left_out(vec![main()], None), [(time(2000, 9000), Omission::AtSite)]);
        assert_eq!(left_out(vec![main(), stream(&[(0, 9000)], &[])], None), []);
        let sub = stream(&[(0, 8000)], &[(8000, 12_000, Omission::Unfinished)]);
        assert_eq!(
            left_out(vec![main(), sub], None),
            [(time(8000, 9000), Omission::AtSite), (time(9000, 12_000), Omission::Unfinished)]
        );
    }

    #[test]
    fn another_stream_counts_where_it_has_a_picture_more() {
        let with_sub_until = |to| vec![stream(&[(0, 2000)], &[]), stream(&[], &[(0, to, Omission::NoFile)])];
        assert_eq!(left_out(with_sub_until(2100), None), []);
        assert_eq!(left_out(with_sub_until(3000), None), [(time(2000, 3000), Omission::NoFile)]);
    }

    #[test]
    fn a_cut_copy_makes_up_only_for_what_is_withheld_in_its_period() {
        let lacking =
            [(0, 1000, Omission::Withheld), (3000, 4000, Omission::AtSite), (7000, 7100, Omission::Withheld)];
        let copy = CutCopy {
            camera: "till".to_owned(),
            clip: None,
            from_us: UnixMicros(0),
            to_us: UnixMicros(5_000_000),
            file: Some(StillFile { name: String::new(), bytes: 1, sha256: String::new() }),
            no_file: None,
        };
        assert_eq!(
            left_out(vec![stream(&[], &lacking)], Some(&copy)),
            [(time(3000, 4000), Omission::AtSite), (time(7000, 7100), Omission::Withheld)]
        );
        assert_eq!(left_out(vec![stream(&[], &lacking)], Some(&CutCopy { file: None, ..copy })).len(), 3);
    }

    #[test]
    fn the_gap_of_a_takeover_in_one_stream_explains_what_is_unreported_of_another() {
        let main = || stream(&[], &[(0, 9000, Omission::Unreported)]);
        let sub = || stream(&[(0, 3000), (5000, 9000)], &[]);
        assert_eq!(left_out(vec![main(), sub()], None), [(time(3000, 5000), Omission::Unreported)]);
        let taken_over = StreamOutcome { recorder_down: times([time(3000, 5000)]), ..sub() };
        assert_eq!(left_out(vec![main(), taken_over], None), []);
    }
}
