// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/restore_plan.h"

#include <algorithm>
#include <optional>

#include "archive/restore/log_reader.h"
#include "base/check.h"

namespace firn {
namespace {

// In era 0, only the order of the times shows a step of the clock. This looks a few minutes ahead.
Result<void> CheckUnstampedOrder(ArchiveStore& store, Scheduler& scheduler, const RestorePlan& plan,
                                 PieceRange rest) {
  constexpr std::uint64_t kPiecesAhead = 300;
  rest.end = std::min(rest.end, rest.begin + kPiecesAhead);
  std::optional<StatePoint> ahead;
  const Result<std::uint64_t> read =
      ReadRun(store, scheduler, rest, [&](const ArchivedRecord& record) -> Result<bool> {
        const bool is_later = plan.Excludes(record.stamp, record.last, record.applied_state);
        if (ahead && !is_later && record.stamp != Stamp{}) {
          return plan.target.CannotRestore(
              store, ": the clock went back from " + plan.target.Describe(*ahead) + " to " +
                         plan.target.Describe(record.point()) + ": select the state by its number");
        }
        if (is_later && !ahead && record.first > plan.manifest.base->point.sequence) {
          ahead = record.point();
        }
        return record.stamp.era == 0;
      });
  return read || HasDamage(read) ? Result<void>() : read.error();
}

}  // namespace

std::uint64_t RestoreTarget::NumberOf(SequenceNumber sequence,
                                      std::string_view applied_state) const {
  return revision_of ? revision_of(applied_state) : sequence.value;
}

std::string RestoreTarget::Describe(const StatePoint& point) const {
  return DescribeTime(point.time) + (point.applied.state.empty() ? " (sequence " : " (revision ") +
         std::to_string(NumberOf(point.sequence, point.applied.state)) + ")";
}

Error RestoreTarget::CannotRestore(const ArchiveStore& store, const std::string& reason) const {
  std::string wanted = "the newest state";
  if (moment.time) {
    wanted = moment.time->Describe();
  } else if (moment.sequence) {
    wanted = (revision_of ? "revision " : "sequence ") + std::to_string(*moment.sequence);
  }
  return {ErrorCode::kNotFound, store.url() + ": cannot restore " + wanted + reason};
}

bool RestorePlan::Excludes(Stamp stamp, SequenceNumber sequence,
                           std::string_view applied_state) const {
  const ExactMoment& moment = target.moment;
  if (moment.time) {
    return Stamp{era, moment.time->last} < stamp;
  }
  return moment.sequence && *moment.sequence < target.NumberOf(sequence, applied_state);
}

Result<std::uint64_t> ReadPlannedLog(ArchiveStore& store, Scheduler& scheduler,
                                     const RestorePlan& plan, const RecordVisitor& visit) {
  const ArchiveBase& base = *plan.manifest.base;
  const ExactMoment& moment = plan.target.moment;
  const auto is_wanted = [&](SequenceNumber sequence) {
    return !plan.target.revision_of && moment.sequence == sequence.value;
  };
  if (is_wanted(base.point.sequence)) {
    return base.first_piece;
  }
  PieceRange range{base.run, base.first_piece, plan.pieces_end};
  if (moment.time && plan.era > 0) {
    range.until = Stamp{plan.era, moment.time->last};
  }
  bool is_untimed = false;
  const auto filter = [&](const ArchivedRecord& record) -> Result<bool> {
    if (record.first <= base.point.sequence) {
      return true;
    }
    if (plan.Excludes(record.stamp, record.last, record.applied_state)) {
      return false;
    }
    is_untimed = record.stamp == Stamp{};
    FIRN_TRY_ASSIGN(const bool continues, visit(record));
    return continues && !is_wanted(record.last);
  };
  FIRN_TRY_ASSIGN(range.begin, ReadRun(store, scheduler, range, filter));
  if (moment.time && plan.era == 0) {
    if (is_untimed) {
      return plan.target.CannotRestore(
          store,
          ": this member was behind, and the writes that it applied late "
          "have no time: select the state by its revision");
    }
    FIRN_TRY(CheckUnstampedOrder(store, scheduler, plan, range));
  }
  return range.begin;
}

}  // namespace firn
