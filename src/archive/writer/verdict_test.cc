// SPDX-License-Identifier: Apache-2.0
//
// The golden cases of the pure functions of a claim. A word sets a fact, and name=N gives a number.
#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>
#include <utility>

#include "archive/writer/seal_plan.h"
#include "archive/writer/standing.h"
#include "golden/golden.h"

namespace firn::verdict_test {

// Fails the test if a case has an argument that no fact has used.
class Arguments {
 public:
  explicit Arguments(golden::Command command)
      : command_(std::move(command)), words_(command_.words.begin(), command_.words.end()) {}
  ~Arguments() { EXPECT_TRUE(words_.empty() && command_.named.empty()) << command_.place; }

  bool Has(const std::string& word) { return words_.erase(word) > 0; }
  std::optional<std::uint64_t> Number(const std::string& name) {
    const auto found = command_.named.extract(name);
    return found ? std::optional<std::uint64_t>(std::stoull(found.mapped())) : std::nullopt;
  }

 private:
  golden::Command command_;
  std::set<std::string> words_;
};

OwnLogFacts ParseOwnLog(Arguments& in) {
  OwnLogFacts log{.shared = {in.Number("shared").value_or(0)},
                  .is_unchanged = in.Has("unchanged"),
                  .has_manifest = !in.Has("no-manifest"),
                  .has_newest_base = in.Has("newest-base"),
                  .is_copy = in.Has("copy"),
                  .has_table_of_later_writer = in.Has("table-of-later-writer"),
                  .table_with_later_writes = in.Has("table-with-later-writes") ? "tables/1" : ""};
  if (const auto end = in.Number("end")) {
    log.end = StatePoint{.sequence = {*end}};
  }
  if (in.Has("pieces")) {
    log.pieces = PieceRange{};
  }
  return log;
}

std::string RunStanding(const golden::Command& command) {
  constexpr std::array kActions = {"claim", "rewind", "catch up", "refuse", "retry"};
  constexpr std::array kReasons = {"current",
                                   "takes over",
                                   "follows no writer",
                                   "forgoes its own log",
                                   "offline end",
                                   "outrun",
                                   "successor",
                                   "lacks writes",
                                   "out of reach",
                                   "lacks writes, without a manifest",
                                   "table of a later writer",
                                   "table with later writes",
                                   "lacks entries"};
  Arguments in(command);
  StandingFacts facts{.takes_over = in.Has("takes-over"),
                      .forgoes_own_log = in.Has("forgoes"),
                      .follows_writer = !in.Has("no-writer"),
                      .is_outrun = in.Has("outrun"),
                      .has_successor = in.Has("successor"),
                      .ends_at_common_state = in.Has("common-end")};
  if (in.Has("offline-end")) {
    facts.offline_end = Error{ErrorCode::kCorruption, "offline"};
  }
  if (command.name == "replica") {
    facts.replica = {.shared_index = in.Number("shared").value_or(0),
                     .archived_index = in.Number("end").value_or(0),
                     .is_new_store = !facts.follows_writer,
                     .lacks_base = in.Has("lacks-base"),
                     .is_stamped_later = in.Has("stamped-later"),
                     .is_synced = !in.Has("unsynced"),
                     .has_peers = in.Has("peers")};
  } else {
    facts.own_log = ParseOwnLog(in);
  }
  const StandingVerdict verdict = DecideStanding(facts);
  return std::string(kActions.at(static_cast<std::size_t>(verdict.action))) + ": " +
         kReasons.at(static_cast<std::size_t>(verdict.reason)) +
         (verdict.is_only_unflushed ? ", only unflushed\n" : "\n");
}

// Unless a case says otherwise, the directory and the archive are where a close has left them.
std::string RunSeal(const golden::Command& command) {
  constexpr CommonState kCommon{.run = 3, .pieces_end = 9, .sequence = {100}};
  constexpr std::array kReasons = {"continues",
                                   "new run: nothing archived",
                                   "new run: every write archived",
                                   "gap: lost manifests",
                                   "gap: rewind",
                                   "gap: known",
                                   "gap: replaced store",
                                   "gap: writes may be missing"};
  Arguments in(command);
  SealFacts facts{.is_replica = command.name == "replica",
                  .rewinds = in.Has("rewinds"),
                  .replaces_store = in.Has("replaces-store"),
                  .has_known_gap = in.Has("known-gap"),
                  .sequence = {in.Number("sequence").value_or(kCommon.sequence.value)},
                  .is_unchanged = in.Has("unchanged"),
                  .log_end = in.Number("log-end").value_or(kCommon.pieces_end),
                  .has_lost_manifests = in.Has("lost-manifests")};
  if (!in.Has("no-common")) {
    facts.common = kCommon;
  }
  if (!in.Has("no-base")) {
    facts.base_run = in.Number("base-run").value_or(kCommon.run);
  }
  if (!in.Has("no-last-piece")) {
    facts.last_piece = {
        .run = in.Number("last-run").value_or(kCommon.run),
        .last = {.sequence = {in.Number("last-sequence").value_or(kCommon.sequence.value)}}};
  }
  if (in.Has("end")) {
    facts.end = {.is_own = in.Has("own"), .is_shared = in.Has("shared")};
  }
  const SealVerdict verdict = DecideSeal(facts);
  return std::string(kReasons.at(static_cast<std::size_t>(verdict.reason))) +
         (verdict.records_rewind ? ", records a rewind" : "") +
         (verdict.owes_full_check ? ", owes a full check\n" : "\n");
}

std::string RunSharedPrefix(const golden::Command& command) {
  Arguments in(command);
  Lineage lineage;
  if (const auto closed_at = in.Number("closed-at")) {
    lineage = {.shared = SharedPrefix::UpToSequence({*closed_at}),
               .unchanged_at = SequenceNumber{*closed_at}};
  }
  const SequenceNumber recovered{in.Number("recovered").value_or(0)};
  const RecoveryNote first{.manifest = {in.Number("manifest").value_or(0)},
                           .recovered = recovered,
                           .last = {in.Number("skipped-to").value_or(recovered.value)},
                           .was_log_closed = in.Has("log-closed")};
  std::optional<UploadMark> mark;
  if (const auto durable = in.Number("marked")) {
    mark = {.manifest = {in.Number("marked-manifest").value_or(0)}, .durable = {*durable}};
  }
  EndSharedPrefix(lineage, first, mark);
  return "shared up to " + std::to_string(lineage.shared.last_sequence().value) +
         (lineage.unchanged_at ? ", unchanged at " + std::to_string(lineage.unchanged_at->value)
                               : ", changed") +
         "\n";
}

TEST(ArchiveSharedPrefix, MatchesGoldenFile) {
  golden::RunFile("src/archive/writer/testdata/shared_prefix.golden", RunSharedPrefix);
}

TEST(ArchiveStanding, MatchesGoldenFile) {
  golden::RunFile("src/archive/writer/testdata/standing.golden", RunStanding);
}

TEST(ArchiveSeal, MatchesGoldenFile) {
  golden::RunFile("src/archive/writer/testdata/seal.golden", RunSeal);
}

}  // namespace firn::verdict_test
