// SPDX-License-Identifier: Apache-2.0
//
// Implements the archive's functions of firn/c.h.
#include "firn/archive.h"

#include <string>
#include <vector>

#include "bindings/c/handles.h"

namespace firn::c {
namespace {

Moment MomentOf(const uint64_t* time, const uint64_t* sequence) {
  return {.time = time != nullptr ? std::optional(ArchiveTime(Milliseconds(*time))) : std::nullopt,
          .sequence = sequence != nullptr ? std::optional(*sequence) : std::nullopt};
}

firn_archive_point PointOf(const ArchivePoint& point) {
  return {.time = static_cast<uint64_t>(point.time.time_since_epoch().count()),
          .sequence = point.sequence};
}

std::string LinesOf(const ArchiveStatus& status) {
  std::string text;
  for (const auto& [name, value] : std::initializer_list<std::pair<const char*, uint64_t>>{
           {"lag_ms", status.lag.count()},
           {"archived_sequence", status.archived_sequence},
           {"is_stopped", status.is_stopped},
           {"gaps", status.gaps},
           {"backlog_bytes", status.backlog_bytes},
           {"local_bytes", status.local_bytes},
           {"cold_bytes", status.cold_bytes},
           {"read_requests", status.read_requests},
           {"write_requests", status.write_requests},
           {"bytes_downloaded", status.bytes_downloaded},
           {"bytes_uploaded", status.bytes_uploaded}}) {
    text.append(name).append(": ").append(std::to_string(value)).append("\n");
  }
  return status.error ? text + "error: " + status.error->Describe() + "\n" : text;
}

}  // namespace
}  // namespace firn::c

using namespace firn;
using namespace firn::c;

firn_error* firn_open_directory_store(const char* directory, firn_store** store) {
  return Give(OpenDirectoryStore(directory), store, StoreOf);
}
void firn_store_free(firn_store* store) { delete store; }
void firn_options_set_archive(firn_options* options, const firn_store* store) {
  options->open.SetArchiveStore(store == nullptr ? nullptr : store->store);
}

firn_error* firn_sync_archive(firn_database* database, uint64_t timeout_milliseconds) {
  return ErrorOf(database->database.SyncArchive(Milliseconds(timeout_milliseconds)));
}
firn_error* firn_get_archive_status(const firn_database* database, firn_value** status) {
  return Give(database->database.GetArchiveStatus(), status,
              [](const ArchiveStatus& got) { return ValueOf(LinesOf(got)); });
}

firn_error* firn_list_archive(const firn_store* store,
                              void (*visit)(void* context, const firn_archive_span* span),
                              void* context) {
  const Result<std::vector<ArchiveSpan>> spans = ListArchive(store->store);
  if (!spans) {
    return ErrorOf(spans.error());
  }
  for (const ArchiveSpan& span : *spans) {
    const firn_archive_span shown{PointOf(span.first), PointOf(span.last), span.cause.c_str()};
    visit(context, &shown);
  }
  return nullptr;
}

firn_error* firn_verify_archive(const firn_store* store, uint64_t* objects, uint64_t* bytes) {
  const Result<ArchiveReport> report = VerifyArchive(store->store);
  *objects = report ? report->objects : 0;
  *bytes = report ? report->bytes : 0;
  if (!report || report->damage.empty()) {
    return ErrorOf(report);
  }
  std::string text;
  for (const Error& damage : report->damage) {
    text.append(text.empty() ? "" : "\n").append(damage.context);
  }
  return ErrorOf({ErrorCode::kCorruption, text});
}

firn_error* firn_restore_archive(const firn_store* store, const char* directory,
                                 const uint64_t* time, const uint64_t* sequence,
                                 firn_archive_point* restored) {
  return firn_restore_archive_with_options(store, directory, time, sequence, nullptr, restored);
}

firn_error* firn_restore_archive_with_options(const firn_store* store, const char* directory,
                                              const uint64_t* time, const uint64_t* sequence,
                                              const firn_options* options,
                                              firn_archive_point* restored) {
  const Result<ArchivePoint> point =
      OrDefaults(options).RestoreArchive(store->store, directory, MomentOf(time, sequence));
  if (restored != nullptr) {
    *restored = PointOf(point ? *point : ArchivePoint());
  }
  return ErrorOf(point);
}

firn_error* firn_open_archive_at(const firn_store* store, const char* scratch_directory,
                                 const uint64_t* time, const uint64_t* sequence,
                                 const firn_options* options, firn_database** database) {
  return Give(
      OrDefaults(options).OpenArchiveAt(store->store, MomentOf(time, sequence), scratch_directory),
      database, HandleOfDatabase);
}

firn_error* firn_open_archive_reader(const firn_store* store, const char* cache_directory,
                                     const firn_options* options, firn_database** reader) {
  OpenOptions given = OrDefaults(options);
  if (cache_directory != nullptr) {
    given.Set("cache_directory", cache_directory);
  }
  return Give(given.OpenArchiveReader(store->store), reader, HandleOfReader);
}
