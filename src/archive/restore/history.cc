// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/history.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "archive/format/log_search.h"
#include "archive/restore/expiry_race.h"
#include "base/check.h"

namespace firn {
namespace {

class HistoryLister {
 public:
  HistoryLister(ArchiveStore& store, std::vector<Error>& damage) : store_(store), damage_(damage) {}

  Result<std::vector<HistorySpan>> Run(std::vector<RunChain> chains) && {
    for (RunChain& chain : chains) {
      FIRN_TRY(NoteDamage(AddChain(chain)));
      chain.Release();
    }
    if (spans_.empty()) {
      return damage_.back();
    }
    return std::move(spans_);
  }

 private:
  template <typename T>
  Result<void> NoteDamage(const Result<T>& result) {
    if (HasDamage(result)) {
      damage_.push_back(result.error());
      return {};
    }
    return result ? Result<void>() : result.error();
  }

  Result<void> AddChain(RunChain& chain) {
    const RunChain::Bounds& bounds = chain.bounds();
    FIRN_TRY_ASSIGN(ArchiveManifest first, chain.First());
    FIRN_TRY(chain.End());
    if (first.number != bounds.first_manifest) {
      FIRN_TRY(NoteDamage(ReadManifestWithBase(store_, bounds.first_manifest)));
    }
    while (first.base->run < chain.Last()->base->run) {
      ArchiveManifest last = first;
      FIRN_TRY_ASSIGN(ArchiveManifest next, SkipRun(last, chain.Last()->number));
      FIRN_TRY_ASSIGN(const RunEnd end, FindRunEnd(store_, *last.base, next.base->run));
      FIRN_TRY(NoteDamage(AddSpans(first, end, bounds)));
      if (next.number != last.number + 1) {
        FIRN_TRY(NoteDamage(ReadManifestWithBase(store_, last.number + 1)));
      }
      first = std::move(next);
    }
    return AddSpans(first, *chain.End(), bounds);
  }

  // Moves `manifest` to the last of its run, and returns the next. Frequent loads make short runs.
  Result<ArchiveManifest> SkipRun(ArchiveManifest& manifest, std::uint64_t limit) {
    constexpr int kStepsBeforeBisection = 3;
    const auto is_same = [run = manifest.base->run](const auto& base) { return base.run == run; };
    for (int step = 1;; ++step) {
      FIRN_TRY_ASSIGN(ArchiveManifest next,
                      OldestIntactManifest(store_, manifest.number + 1, limit));
      if (!is_same(*next.base)) {
        return next;
      }
      const std::uint64_t last = step < kStepsBeforeBisection ? next.number : limit;
      FIRN_TRY_ASSIGN(manifest, LastManifestWhere(store_, std::move(next), last, is_same));
    }
  }

  // No cause is stored for an unlisted run, but its first manifest shows who started it.
  RunCause CauseOfRun(const ArchiveManifest& first, const RunChain::Bounds& chain) const {
    const std::uint64_t run = first.base->run;
    if (run == chain.pieces.begin) {
      return chain.cause;
    }
    if (first.epoch < run) {
      return RunCause::kBulkLoad;
    }
    const bool has_start_expired = first.epoch > run && spans_.empty();
    return has_start_expired ? RunCause::kStart : RunCause::kOpen;
  }

  Result<void> AddSpans(const ArchiveManifest& first, const RunEnd& end,
                        const RunChain::Bounds& chain) {
    const ArchiveBase& base = *first.base;
    if (end.damage) {
      damage_.push_back(*end.damage);
    }
    FIRN_TRY_ASSIGN(const std::vector<StateRange> eras,
                    SplitRun(store_, base, end, chain.abandoned_at));
    const RunCause cause = CauseOfRun(first, chain);
    for (const StateRange& era : eras) {
      const bool is_later = &era != eras.data();
      if (is_later && spans_.back().last.era == 0 && spans_.back().last.time >= era.first.time) {
        // The first stamp after era 0 is no step of the clock, so the span continues.
        HistorySpan& unstamped = spans_.back();
        unstamped.first = unstamped.first.time <= era.first.time ? unstamped.first : era.first;
        unstamped.last = era.last;
      } else if (is_later && spans_.back().last.era != era.first.era) {
        spans_.push_back({era.first, era.last, cause, HistorySpan::Boundary::kClockStep});
      } else if (is_later || base.run == HistoryOf(chain.rewind)) {
        spans_.push_back({era.first, era.last, cause, HistorySpan::Boundary::kRewind});
      } else {
        spans_.push_back({era.first, era.last, cause});
      }
    }
    return {};
  }

  ArchiveStore& store_;
  std::vector<Error>& damage_;
  std::vector<HistorySpan> spans_;
};

}  // namespace

Result<std::vector<HistorySpan>> ReadHistory(ArchiveStore& store, std::vector<Error>* damage) {
  while (true) {
    FIRN_TRY_ASSIGN(std::vector<RunChain> chains, RunChain::ReadAll(store));
    const std::uint64_t oldest = chains.front().bounds().first_manifest;
    std::vector<Error> found;
    Result<std::vector<HistorySpan>> spans = HistoryLister(store, found).Run(std::move(chains));
    FIRN_TRY_ASSIGN(const bool is_outdated,
                    found.empty() ? Result<bool>(false) : HasManifestExpired(store, oldest));
    if (is_outdated) {
      continue;
    }
    if (damage != nullptr) {
      damage->insert(damage->end(), found.begin(), found.end());
    }
    return spans;
  }
}

}  // namespace firn
