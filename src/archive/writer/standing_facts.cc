// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/standing_facts.h"

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "archive/format/frames.h"
#include "archive/format/log_search.h"
#include "archive/format/object_file.h"
#include "archive/restore/history_end.h"
#include "archive/restore/missing_manifests.h"
#include "archive/restore/run_chain.h"
#include "archive/stores/archive_marks.h"
#include "base/check.h"
#include "sstable/table_sections.h"

namespace firn {
namespace {

// Whether other members may have the writes at the archive's end, so that a replica gets them.
bool HasPeers(const Claimant& claimant, const ArchiveSurvey& survey) {
  const StatePoint& based = survey.base() != nullptr ? survey.base()->point : claimant.state;
  const StatePoint& logged = survey.last_piece ? survey.last_piece->last : based;
  const StatePoint& end = logged.applied.index > based.applied.index ? logged : based;
  // A member that has lost its log has its store from peers, which may have joined after that end.
  const bool is_repaired = claimant.record.lineage.followed == 0 &&
                           claimant.record.lineage.shared == SharedPrefix::LostRaftLog();
  return !claimant.is_sole_writer || !claimant.is_sole_writer(end.applied) ||
         (is_repaired && claimant.state.applied.index > 0 &&
          !claimant.is_sole_writer(claimant.state.applied));
}

// A record of 0.3.0 names no writers, and neither does the store that repairs a damaged member.
bool IsNewToArchive(const ArchiveStore& store, const Claimant& claimant) {
  const bool has_base =
      claimant.record.IsOf(store.url(), claimant.database_id) && claimant.record.manifest > 0;
  const bool is_repaired =
      claimant.is_replica && claimant.record.lineage.shared == SharedPrefix::LostRaftLog();
  return claimant.record.lineage.writers.empty() && !has_base && !is_repaired;
}

std::optional<Error> FindOfflineEnd(const ArchiveSurvey& survey, const Lineage& known) {
  for (const std::optional<Error>& damage :
       {survey.log_end > known.log_end ? survey.piece_damage : std::nullopt,
        survey.newest_manifest > known.newest_manifest ? survey.manifest_damage : std::nullopt}) {
    if (damage && IsOffline("", *damage)) {
      return damage;
    }
  }
  return std::nullopt;
}

// A directory may have seen a writer's seal before that writer's first manifest, as in a restore
// during a restart. That writer is a successor although its epoch is below the known end of the
// log, unless the directory's own seal stands at that end and so has replaced it.
Result<void> NoteSuccessorWithKnownSeal(ArchiveStore& store, const Claimant& claimant,
                                        ArchiveSurvey& survey) {
  const Lineage& known = claimant.record.lineage;
  if (survey.is_manifest_of_successor || !survey.manifest ||
      survey.manifest->number <= known.newest_manifest ||
      std::ranges::count(claimant.AuthorshipFrom(0).writers, survey.manifest->writer) > 0) {
    return {};
  }
  const Result<PieceHeader> next = ReadPieceHeader(store, known.log_end);
  if (!HasDamage(next)) {
    FIRN_TRY(next);
  }
  survey.is_manifest_of_successor = !next || next->writer != known.followed;
  return {};
}

// A run's first piece without a manifest is a claim that has failed.
bool HasSuccessor(const ArchiveSurvey& survey) {
  return survey.is_manifest_of_successor ||
         (survey.is_piece_of_successor && survey.last_piece->run != survey.last_piece->number);
}

bool EndsAtCommonState(const ArchiveSurvey& survey, const LocalRecord& record) {
  const std::optional<PieceHeader>& last = survey.last_piece;
  return record.common && record.lineage.saved_end == 0 && last && last->is_closed &&
         last->run == record.common->run && last->last.sequence == record.common->sequence;
}

// The first piece that the directory's last base needs. Empty if the log does not lead from there
// to the base of `manifest`.
Result<std::optional<std::uint64_t>> FirstPieceAfterOwnBase(ArchiveStore& store,
                                                            const ArchiveManifest& manifest,
                                                            const LocalRecord& record) {
  const ArchiveBase& newest = *manifest.base;
  if (newest.manifest <= record.manifest) {
    return std::optional(newest.first_piece);
  }
  // If the directory's base is below the horizon, its cold tables may be gone. If the directory has
  // writes of its own, its sequence does not say which records it lacks.
  if (record.manifest < manifest.horizon || !record.lineage.unchanged_at) {
    return std::optional<std::uint64_t>();
  }
  const Result<ArchiveManifest> own = ReadManifestWithBase(store, record.manifest);
  if (!HasDamage(own)) {
    FIRN_TRY(own);
  }
  return own && own->base->run == newest.run ? std::optional(own->base->first_piece) : std::nullopt;
}

// The archive's newest state, if the writer that the directory follows has written it. Ignores the
// runs without a base, which no restore has.
Result<std::optional<RunEnd>> FindFollowedEnd(ArchiveStore& store, const ArchiveSurvey& survey,
                                              const Lineage& lineage) {
  const ArchiveBase* const base = survey.base();
  if (base == nullptr) {
    return std::optional<RunEnd>();
  }
  FIRN_TRY_ASSIGN(RunEnd end, FindRunEnd(store, *base, survey.log_end, survey.last_piece));
  const bool is_followed = end.piece ? end.piece->writer == lineage.followed
                                     : survey.manifest->writer == lineage.followed &&
                                           base->pieces_end > survey.manifest->epoch;
  return is_followed ? std::optional(std::move(end)) : std::nullopt;
}

// A flush is durable before its upload, so no crash explains a table with writes after `last`.
Result<bool> HasWritesAfter(ArchiveStore& store, const ArchivedFile& file, SequenceNumber last) {
  const ObjectFile object(store, file);
  const Result<TableSections> table =
      ReadTableSections(InputOf(file, object), std::make_shared<BlockCache>(0));
  if (!HasDamage(table)) {
    FIRN_TRY(table);
  }
  return table && table->source->description.properties.largest_sequence > last;
}

// The name of each table has its writer, and the manifest for which it was put.
Result<void> ReadLaterTables(ArchiveStore& store, const LocalRecord& record, OwnLogFacts& facts) {
  constexpr std::size_t kTablesMax = 1000;
  const auto start_of = [](std::uint64_t manifest) {
    return std::string(kTablesPrefix) + SortableNumber(manifest) + "-";
  };
  const Lineage& lineage = record.lineage;
  const std::uint64_t next = std::max(record.manifest, lineage.newest_manifest) + 1;
  FIRN_TRY_ASSIGN(const std::vector<ObjectInfo> tables,
                  store.List(kTablesPrefix, start_of(next), kTablesMax));
  for (const ObjectInfo& table : tables) {
    const std::uint64_t manifest = NumberAfter(kTablesPrefix, table.name);
    const std::string start = start_of(manifest);
    if (!table.name.starts_with(start)) {
      continue;
    }
    const auto has_put_it = [&](std::uint64_t writer) {
      return static_cast<std::uint32_t>(writer) == NumberAfter(start, table.name);
    };
    // The writer before this directory may have put tables for the very next manifest.
    if (manifest > next && std::ranges::none_of(lineage.writers, has_put_it)) {
      facts.has_table_of_later_writer = true;
      return {};
    }
    const std::string name = table.name.substr(table.name.find('-', start.size()) + 1);
    if (has_put_it(lineage.followed) && ParseTableName(name)) {
      FIRN_TRY_ASSIGN(const bool is_later,
                      HasWritesAfter(store, {name, table.name, table.bytes}, facts.shared));
      if (is_later) {
        facts.table_with_later_writes = table.name;
        return {};
      }
    }
  }
  return {};
}

// Call if there is no successor.
Result<void> ReadArchivedEntries(ArchiveStore& store, const Claimant& claimant,
                                 const ArchiveSurvey& survey, ReplicaLogFacts& facts) {
  if (facts.is_new_store) {
    FIRN_TRY_ASSIGN(const StatePoint end,
                    FindHistoryEnd(store, survey.ManifestOrEmpty(), survey.log_end));
    facts.archived_index = end.applied.index;
    facts.is_stamped_later = end.applied.index > claimant.state.applied.index && end.era > 0 &&
                             claimant.state.stamp() > end.stamp();
    return {};
  }
  Lineage lineage = claimant.record.lineage;
  // A claim with a rewind follows its own writer only once it has finished. A copy may be older.
  if (survey.manifest && survey.manifest->epoch >= lineage.log_end) {
    lineage.followed = survey.manifest->writer;
    lineage.log_end = survey.manifest->epoch + 1;
  }
  FIRN_TRY_ASSIGN(const std::optional<RunEnd> based, FindFollowedEnd(store, survey, lineage));
  // A run without a base restores nothing, but its entries have used their indexes.
  FIRN_TRY_ASSIGN(
      const std::optional<PieceHeader> logged,
      LastPieceWhere(store, {lineage.log_end, survey.log_end},
                     [&lineage](const auto& it) { return it.writer == lineage.followed; }));
  facts.archived_index =
      std::max(based ? based->point.applied.index : 0, logged ? logged->last.applied.index : 0);
  facts.lacks_base = based && survey.base()->manifest > claimant.record.manifest;
  return {};
}

}  // namespace

Result<OwnLogFacts> ReadOwnLogFacts(ArchiveStore& store, const Claimant& claimant,
                                    const ArchiveSurvey& survey) {
  const LocalRecord& record = claimant.record;
  const Lineage& lineage = record.lineage;
  FIRN_INVARIANT("I-A12", !lineage.shared.is_growing());
  OwnLogFacts facts{.shared = lineage.shared.last_sequence(),
                    .is_unchanged = lineage.unchanged_at == claimant.state.sequence,
                    .has_manifest = survey.manifest.has_value()};
  // A close or a restore sets the common state, and a claim resets it before its first piece. So
  // while it is set, no crash explains a write that the directory lacks.
  const auto is_put_elsewhere = [&claimant](const std::optional<PieceHeader>& piece) {
    return claimant.record.common ||
           (piece && claimant.mark && piece->number >= claimant.mark->log_end);
  };
  if (!survey.manifest) {
    if (survey.last_piece && survey.last_piece->writer == lineage.followed) {
      facts.end = survey.last_piece->last;
      facts.is_copy = is_put_elsewhere(survey.last_piece);
    }
    if (!facts.end || facts.end->sequence <= facts.shared) {
      FIRN_TRY(ReadLaterTables(store, record, facts));
    }
    return facts;
  }
  FIRN_TRY_ASSIGN(std::optional<RunEnd> end, FindFollowedEnd(store, survey, lineage));
  if (!end) {
    return facts;
  }
  const ArchiveBase& base = *survey.base();
  FIRN_TRY_ASSIGN(const auto first_piece, FirstPieceAfterOwnBase(store, *survey.manifest, record));
  if (first_piece) {
    facts.pieces = {.run = base.run, .begin = *first_piece, .end = end->pieces_end};
  }
  facts.end = std::move(end->point);
  facts.has_newest_base = base.manifest <= record.manifest;
  facts.is_copy = is_put_elsewhere(end->piece);
  if (facts.has_newest_base) {  // The mark follows the pieces, and a base may go beyond them.
    facts.shared = std::max(facts.shared, base.point.sequence);
  }
  return facts;
}

Result<StandingFacts> ReadStandingFacts(ArchiveStore& store, const Claimant& claimant,
                                        ArchiveSurvey& survey) {
  const Lineage& lineage = claimant.record.lineage;
  StandingFacts facts{.takes_over = claimant.takes_over,
                      .forgoes_own_log = claimant.forgoes_own_log,
                      .follows_writer = lineage.followed != 0,
                      .offline_end = FindOfflineEnd(survey, lineage),
                      .ends_at_common_state = EndsAtCommonState(survey, claimant.record)};
  if (facts.offline_end && !facts.takes_over) {
    return facts;
  }
  // Only the archive's own writer replaces missing manifests. Any other would delete the old
  // objects after the retention, although it may lack their data.
  if (survey.newest_manifest == 0 && IsNewToArchive(store, claimant) && !facts.takes_over) {
    FIRN_TRY_ASSIGN(const auto arrived, ReadManifestUnlessUnused(store));
    facts.is_outrun = arrived.has_value();
    if (facts.is_outrun) {
      return facts;
    }
  }
  const auto is_superseded = [&facts] {
    return facts.has_successor && !facts.ends_at_common_state;
  };
  if (claimant.is_replica) {
    facts.has_successor = !lineage.writers.empty() && HasSuccessor(survey);
    facts.replica = {.shared_index = lineage.shared.last_raft_index(),
                     .is_new_store = !facts.follows_writer,
                     .is_synced = claimant.is_raft_log_synced,
                     .has_peers = HasPeers(claimant, survey)};
    if (!is_superseded()) {
      FIRN_TRY(ReadArchivedEntries(store, claimant, survey, *facts.replica));
    }
  } else if (facts.follows_writer && !facts.takes_over) {
    FIRN_TRY(NoteSuccessorWithKnownSeal(store, claimant, survey));
    facts.has_successor = HasSuccessor(survey);
    if (!is_superseded() && !facts.forgoes_own_log) {
      FIRN_TRY_ASSIGN(facts.own_log, ReadOwnLogFacts(store, claimant, survey));
    }
  }
  return facts;
}

}  // namespace firn
