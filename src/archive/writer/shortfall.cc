// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/shortfall.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "archive/format/frames.h"
#include "archive/format/log_search.h"
#include "archive/format/object_file.h"
#include "archive/restore/run_chain.h"
#include "base/check.h"
#include "sstable/table_sections.h"

namespace firn {
namespace {

// Whether a successor has only opened and closed the database.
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

// Without manifests, the tables may be all that shows that the directory is behind. The name of
// each has its writer, and the manifest for which it was put.
Result<std::optional<Shortfall>> ShortfallToTables(ArchiveStore& store, const LocalRecord& record) {
  constexpr std::size_t kTablesMax = 1000;
  const auto start_of = [](std::uint64_t manifest) {
    return std::string(kTablesPrefix) + SortableNumber(manifest) + "-";
  };
  const auto behind = [&store](const std::string& reason) {
    return std::optional(Shortfall{.refusal = BehindItsArchive(store, reason)});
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
      return behind("a later writer has put tables there");
    }
    const std::string name = table.name.substr(table.name.find('-', start.size()) + 1);
    if (has_put_it(lineage.followed) && ParseTableName(name)) {
      FIRN_TRY_ASSIGN(const bool is_later, HasWritesAfter(store, {name, table.name, table.bytes},
                                                          lineage.shared.last_sequence()));
      if (is_later) {
        return behind("it is an older copy, which lacks writes of " + table.name);
      }
    }
  }
  return std::optional<Shortfall>();
}

}  // namespace

Error BehindItsArchive(const ArchiveStore& store, const std::string& reason) {
  return {ErrorCode::kBusy,
          store.url() + ": the directory is behind this archive, because " + reason +
              ". To continue the archive, restore it into an empty directory. To keep this "
              "directory's state, give it a new prefix, or set the option archive_take_over once"};
}

bool NoteRecovery(Lineage& lineage, const EngineObserver::Start& start) {
  if (lineage.shared.is_growing()) {
    lineage.shared = SharedPrefix::UpToSequence(start.recovered_sequence);
    // After the crash, an open without the archive may have written anything.
    lineage.unchanged_at = start.was_log_closed ? std::nullopt : std::optional(start.last_sequence);
    return true;
  }
  const bool has_only_skipped = lineage.unchanged_at &&
                                start.last_sequence != start.recovered_sequence &&
                                (start.recovered_sequence == lineage.unchanged_at ||
                                 start.recovered_sequence == lineage.shared.last_sequence());
  if (has_only_skipped) {
    lineage.unchanged_at = start.last_sequence;
  }
  return has_only_skipped;
}

std::optional<Shortfall> ShortfallToSuccessor(const ArchiveStore& store,
                                              const ArchiveSurvey& survey,
                                              const LocalRecord& record) {
  // A run's first piece without a manifest is a claim that has failed.
  const bool has_successor =
      survey.is_manifest_of_successor ||
      (survey.is_piece_of_successor && survey.last_piece->run != survey.last_piece->number);
  if (!has_successor || EndsAtCommonState(survey, record)) {
    return std::nullopt;
  }
  return Shortfall{.refusal = BehindItsArchive(store, "another writer has continued it")};
}

Result<std::optional<Shortfall>> ShortfallToOwnLog(ArchiveStore& store, const ArchiveSurvey& survey,
                                                   const LocalRecord& record,
                                                   SequenceNumber sequence) {
  const Lineage& lineage = record.lineage;
  FIRN_INVARIANT("I-A12", !lineage.shared.is_growing());
  if (const std::optional<PieceHeader>& last = survey.last_piece;
      !survey.manifest && last && last->writer == lineage.followed &&
      last->last.sequence > lineage.shared.last_sequence()) {
    return std::optional(Shortfall{
        .refusal = BehindItsArchive(
            store,
            "it is an older copy, and the manifests that could bring it up to date are missing"),
        .end = last->last,
        .is_only_unflushed = true});
  }
  if (!survey.manifest) {
    return ShortfallToTables(store, record);
  }
  FIRN_TRY_ASSIGN(std::optional<RunEnd> end, FindFollowedEnd(store, survey, lineage));
  if (!end) {
    return std::optional<Shortfall>();
  }
  const ArchiveBase* const base = survey.base();
  FIRN_TRY_ASSIGN(const auto first_piece, FirstPieceAfterOwnBase(store, *survey.manifest, record));
  if (first_piece && end->point.sequence <= lineage.shared.last_sequence()) {
    return std::optional<Shortfall>();
  }
  const std::string reason = first_piece
                                 ? "it lacks the writes from sequence " +
                                       std::to_string(lineage.shared.last_sequence().value + 1) +
                                       " to " + std::to_string(end->point.sequence.value)
                                 : "it is an older copy, which the log cannot bring up to date";
  Shortfall shortfall{.refusal = BehindItsArchive(store, reason),
                      .end = std::move(end->point),
                      .is_only_unflushed = base->manifest <= record.manifest};
  if (first_piece && lineage.unchanged_at == sequence) {
    shortfall.pieces = {.run = base->run, .begin = *first_piece, .end = end->pieces_end};
  }
  return std::optional(std::move(shortfall));
}

Result<std::optional<Shortfall>> ShortfallOfReplica(ArchiveStore& store,
                                                    const ArchiveSurvey& survey,
                                                    const LocalRecord& record) {
  Lineage lineage = record.lineage;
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
  const std::uint64_t last_index =
      std::max(based ? based->point.applied.index : 0, logged ? logged->last.applied.index : 0);
  const bool lacks_base = based && survey.base()->manifest > record.manifest;
  if (!lacks_base && last_index <= lineage.shared.last_raft_index()) {
    return std::optional<Shortfall>();
  }
  return std::optional(Shortfall{.refusal = BehindItsArchive(store, "it is an older copy"),
                                 .is_only_unflushed = !lacks_base});
}

// Another member's store comes without a log, but a later stamp at a lower index exposes it.
std::optional<Shortfall> ShortfallOfNewStore(const ArchiveStore& store, const LocalRecord& record,
                                             const StatePoint& state, const StatePoint& end) {
  const bool is_behind =
      end.applied.index > record.lineage.shared.last_raft_index() ||
      (end.applied.index > state.applied.index && end.era > 0 && state.stamp() > end.stamp());
  return is_behind
             ? std::optional(Shortfall{.refusal = BehindItsArchive(store, "it is an older copy")})
             : std::nullopt;
}

Result<void> CheckCanCatchUp(ArchiveStore& store, Scheduler& scheduler, LocalRecord record,
                             const LogLoss& loss) {
  Lineage& lineage = record.lineage;
  if (lineage.shared.is_growing()) {
    lineage.shared = SharedPrefix::UpToSequence(loss.recovered);
    lineage.unchanged_at = loss.recovered;
  }
  FIRN_TRY_ASSIGN(const ArchiveSurvey survey,
                  SurveyOwnArchive(store, {record.database_id, lineage.writers, lineage.log_end}));
  FIRN_TRY_ASSIGN(const std::optional<Shortfall> shortfall,
                  ShortfallToOwnLog(store, survey, record, loss.recovered));
  if (!shortfall || shortfall->end.sequence < loss.synced) {
    return Error{ErrorCode::kNotFound, store.url() + " lacks them"};
  }
  if (!shortfall->pieces) {
    return shortfall->refusal;
  }
  FIRN_TRY(ReadRun(store, scheduler, *shortfall->pieces,
                   [](const ArchivedRecord&) -> Result<bool> { return true; }));
  return {};
}

RecordVisitor CatchUpVisitor(Engine& engine, SequenceNumber& position) {
  return [&engine, &position](const ArchivedRecord& record) -> Result<bool> {
    if (record.last <= position) {
      return true;
    }
    if (record.first != position.Next()) {
      return Error{ErrorCode::kCorruption,
                   "the archived log does not continue sequence " + std::to_string(position.value)};
    }
    CommitRequest request;
    request.operations = record.operations;
    request.is_replayed = true;
    WriteOptions options{.durability = Durability::kProcess};
    if (record.applied_index > 0 && !engine.options().wal) {
      options.applied_index = record.applied_index;
    }
    FIRN_TRY(engine.Write(request, options));
    position = record.last;
    return true;
  };
}

}  // namespace firn
