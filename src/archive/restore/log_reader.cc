// SPDX-License-Identifier: Apache-2.0
#include "archive/restore/log_reader.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "archive/setup/archive_setup.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

// Returns false at the end of the run, or if the visitor has stopped. Applies `rest.until`.
Result<bool> VisitPiece(const ArchiveStore& store, PieceRange& rest, std::string_view bytes,
                        const RecordVisitor& visit) {
  Decoder in(bytes);
  const Result<PieceHeader> header = TakePieceHeader(in, rest.begin);
  if (!header) {
    return store.At(PieceObject(rest.begin), header.error());
  }
  if (header->run != rest.run) {
    return false;
  }
  if (rest.until && header->last.stamp() > *rest.until) {
    rest.end = rest.begin + 1;
  }
  bool has_visitor_failed = false;
  Result<bool> visited = VisitRecords(*header, in.rest(), [&](const ArchivedRecord& record) {
    Result<bool> continues = visit(record);
    has_visitor_failed = !continues;
    return continues;
  });
  return visited || has_visitor_failed ? visited
                                       : store.At(PieceObject(rest.begin), visited.error());
}

}  // namespace

Result<std::uint64_t> ReadRun(ArchiveStore& store, Scheduler& scheduler, const PieceRange& range,
                              const RecordVisitor& visit) {
  constexpr std::uint64_t kRoundBytes = std::uint64_t{64} << 20;
  PieceRange rest = range;
  for (std::uint64_t count = 4; rest.begin < rest.end;) {
    std::vector<Result<std::string>> pieces(std::min(count, rest.end - rest.begin), std::string());
    FIRN_TRY(ForEachInParallel(scheduler, kTransferLane.work, pieces.size(), [&](std::size_t i) {
      pieces[i] = store.Get(PieceObject(rest.begin + i));
      return Result<void>();
    }));
    std::uint64_t largest = 1;
    for (Result<std::string>& piece : pieces) {
      FIRN_TRY_ASSIGN(const std::string bytes, std::move(piece));
      largest = std::max<std::uint64_t>(largest, bytes.size());
      FIRN_TRY_ASSIGN(const bool continues, VisitPiece(store, rest, bytes, visit));
      if (!continues || ++rest.begin == rest.end) {
        return rest.begin;
      }
    }
    count = std::clamp<std::uint64_t>(kRoundBytes / largest, 1, kTransferThreads);
  }
  return rest.begin;
}

}  // namespace firn
