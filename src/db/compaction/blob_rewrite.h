// SPDX-License-Identifier: Apache-2.0
//
// Rewrites a blob file without its garbage. The new file has the same id and the same ordinals, so
// no table changes. The job reads the properties of the tables that reference the file and its live
// chunks, and copies those as they are stored, unless they need another codec or settle. A chunk
// that needs a dictionary is always compressed anew, because that may hold text of dead values.
//
// Compactions may run meanwhile, because they only ever drop references
// (docs/internals/invariants.md I-B2).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "db/compaction/job.h"
#include "db/version/table_output.h"
#include "db/version/version.h"
#include "firn/result.h"
#include "sstable/table_sections.h"

namespace firn {

struct BlobRewriteSetup {
  TableOutput::Setup output;
  std::string directory;
  // Called about every megabyte with the bytes written so far. An error aborts the job.
  std::function<Result<void>(std::uint64_t written)> pause;
  // Called with the size of the new file before it is created. An error aborts the job. May be
  // null.
  std::function<Result<void>(std::uint64_t bytes)> make_room{};
  std::span<const ChunkSpan> recompressed{};  // Ascending.
  // Which quick chunks become dense.
  bool settles_lz4 = false;
  bool settles_zstd = false;
  // False if the program asks for no dense codec any more, so that the copy need not stay dense.
  bool stays_dense = true;
};

// Whether settling would shrink the blob file, judging by a few chunks.
Result<bool> IsWorthSettling(const TableFile& file, const BlobRewriteSetup& setup);

// Returns the chunks of the blob file that the version's tables reference, in ascending order.
Result<std::vector<std::uint32_t>> ReadLiveOrdinals(const Version& version, BlobFileId id);

// Returns the size of a copy of the file that has only these chunks, or slightly more.
Result<std::uint64_t> BytesAfterRewrite(const TableSections& file,
                                        std::span<const std::uint32_t> ordinals);

// Returns an edit for the caller to install, which is empty if the version lacks the file. A read
// error is kCorruption. If it points at damage, the blob file is marked as damaged, so that it is
// not picked again. Also fails with kNoSpace or kIo.
Result<CompactionOutcome> RewriteBlobFile(std::shared_ptr<const Version> version, BlobFileId id,
                                          const BlobRewriteSetup& setup);

}  // namespace firn
