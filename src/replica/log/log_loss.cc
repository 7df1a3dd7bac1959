// SPDX-License-Identifier: Apache-2.0
#include "replica/log/log_loss.h"

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "wal/log_format.h"
#include "wal/segment_reader.h"

namespace firn {
namespace {

// A header and one word of payload. A marker is shorter.
constexpr std::uint64_t kEntryRecordBytesMin = wal::kRecordHeaderBytes + wal::kRecordAlignment;

struct TailSurvey {
  LogIndex last;
  bool has_entries = false;

  // Bytes that no header accounts for may be that many small entries.
  void AddUnknown(std::uint64_t bytes) {
    last.value += bytes / kEntryRecordBytesMin;
    has_entries = has_entries || bytes >= kEntryRecordBytesMin;
  }
};

Result<void> SurveySegment(wal::SegmentReader& segment, std::uint64_t offset, TailSurvey& survey) {
  const auto visit = [&](std::uint64_t found_at, const wal::RecordHeader& header) {
    survey.AddUnknown(found_at - offset);
    offset = found_at + wal::RecordBytes(header.length);
    if (header.kind == wal::RecordKind::kRaftEntry) {
      survey = {{header.first.value}, true};
    }
    return false;
  };
  FIRN_TRY_ASSIGN(const std::uint64_t end, segment.FindHeaders(offset, segment.size(), visit));
  // No complete record begins with zeros, so what follows them is noise or was never synced.
  FIRN_TRY_ASSIGN(const std::string_view next, segment.View(offset, wal::kRecordHeaderBytes));
  if (end > offset && next.find_first_not_of('\0') != std::string_view::npos) {
    survey.AddUnknown(end - offset);
  }
  return {};
}

}  // namespace

Result<std::optional<LogIndex>> SurveyLogTail(FileSystem& files, const std::string& directory,
                                              const LogMark& from) {
  FIRN_TRY_ASSIGN(const std::vector<WalNumber> numbers, wal::ListSegments(files, directory));
  FIRN_TRY_ASSIGN(wal::SegmentReaders segments,
                  wal::OpenSegments(files, directory, numbers, from.segment));
  const auto first = segments.find(from.segment);
  if (first == segments.end() || !first->second.has_header() ||
      first->second.size() < first->second.header().capacity) {
    return std::optional(PossibleLoss::kAnyIndex);
  }
  TailSurvey survey{from.index};
  for (auto& [number, segment] : segments) {
    FIRN_TRY(
        SurveySegment(segment, number == from.segment ? from.offset : wal::kFirstRecord, survey));
  }
  return survey.has_entries ? std::optional(survey.last) : std::nullopt;
}

// The bound has the term of the vote even if the lost entries are older: they may have replaced
// entries of a later term, which the damage has brought back.
Result<RaftLogLoss> AssessLogLoss(const RaftLogSetup& setup, const RaftLog& log,
                                  const VoteRecord& vote) {
  using enum PossibleLoss::Kind;
  const LogMark& readable = log.replayed_end();
  // A record from before the last snapshot says nothing about the log that followed it.
  const LogMark synced = vote.log_end.segment >= setup.min_live ? vote.log_end : LogMark();
  const Term term = std::max(vote.term, log.TermAt(log.LastIndex()));
  const bool is_cut = readable.IsBefore(synced);
  const LogMark& from = is_cut ? synced : readable;
  FIRN_TRY_ASSIGN(const std::optional<LogIndex> last,
                  SurveyLogTail(setup.files, setup.directory, from));
  const bool is_open_ended = last == PossibleLoss::kAnyIndex;
  const std::string place = setup.directory + ": " + wal::At(from.segment, from.offset);
  if (log.damage()) {
    const LogIndex bound =
        synced.segment == WalNumber{} ? PossibleLoss::kAnyIndex : last.value_or(from.index);
    return RaftLogLoss{{kLog, {term, bound}}, log.damage()->context};
  }
  if (is_cut ||
      (is_open_ended && from.segment == synced.segment && synced.segment != WalNumber{})) {
    return RaftLogLoss{
        {kLog, {term, last.value_or(from.index)}},
        place + ": VOTE records that the log was synced up to here, but it is missing or damaged"};
  }
  // A segment that was never synced may be short or missing.
  if (!last || (is_open_ended && from.segment > synced.segment) || from.segment == WalNumber{}) {
    return RaftLogLoss{};
  }
  return RaftLogLoss{{kTail, {term, *last}}, place + ": the last write is torn or damaged"};
}

Result<PossibleLoss> LossOfWholeLog(const RaftLogSetup& setup, const VoteRecord& vote) {
  FIRN_TRY_ASSIGN(const std::optional<LogIndex> last,
                  SurveyLogTail(setup.files, setup.directory, vote.log_end));
  return PossibleLoss{PossibleLoss::Kind::kLog, {vote.term, last.value_or(vote.log_end.index)}};
}

}  // namespace firn
