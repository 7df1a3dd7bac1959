// SPDX-License-Identifier: Apache-2.0
//
// write_sample DIRECTORY [kinds | merges | blobs | archive | exits | dense | zstd | packed |
// narrowed]: writes one of the samples as a new database, to be kept in an archive.
#include <cstdio>
#include <cstdlib>

#include "compat/sample.h"
#include "compat/sample_of_archive.h"
#include "compat/sample_of_blobs.h"
#include "compat/sample_of_dense.h"
#include "compat/sample_of_kinds.h"
#include "compat/sample_of_merges.h"
#include "compat/sample_of_packed.h"

namespace {

// Exits in the middle of a compaction.
[[noreturn]] void WriteNarrowed(const std::string& directory) {
  firn::Options options{.memtable_bytes = std::size_t{1} << 20, .auto_compaction = false};
  firn::Database database = firn::Database::Open(directory, options).value();
  firn::compat::WriteSample(database).value();
  database.Close().value();
  options.table_bytes = 16 << 10;
  options.background_threads = 1;
  options.callbacks.filter = [](std::string_view, std::string_view key, std::string_view) {
    if (key >= firn::compat::SampleKey(3000)) {
      std::_Exit(0);
    }
    return firn::FilterVerdict{};
  };
  firn::Database::Open(directory, options).value().CompactRange().value();
  std::abort();
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 2 && count != 3) {
    std::fputs(
        "usage: write_sample DIRECTORY [kinds | merges | blobs | archive | exits | dense | zstd | "
        "packed | narrowed]\n",
        stderr);
    return 2;
  }
  if (count == 3 && std::string_view(arguments[2]) == "merges") {
    firn::compat::WriteMerges(firn::compat::OpenWithMerges(arguments[1]));
    return 0;
  }
  if (count == 3 && std::string_view(arguments[2]) == "narrowed") {
    WriteNarrowed(arguments[1]);
  }
  if (count == 3 && std::string_view(arguments[2]) == "exits") {
    firn::compat::WriteArchivesOfExits(arguments[1]);
    return 0;
  }
  if (count == 3 && std::string_view(arguments[2]) == "archive") {
    firn::compat::WriteArchive(arguments[1]);
    return 0;
  }
  if (count == 3 && std::string_view(arguments[2]) == "packed") {
    firn::compat::WriteDense(arguments[1], firn::Compression::kDense,
                             firn::compat::SampleOfPacked());
    return 0;
  }
  if (const std::string_view kind = arguments[count - 1];
      count == 3 && (kind == "dense" || kind == "zstd")) {
    using enum firn::Compression;
    firn::compat::WriteDense(arguments[1], kind == "dense" ? kDense : kZstd);
    return 0;
  }
  firn::Result<firn::Database> database = firn::Database::Open(
      arguments[1],
      {.error_if_exists = true, .memtable_bytes = std::size_t{1} << 20, .auto_compaction = false});
  const auto write = count == 2                                  ? firn::compat::WriteSample
                     : std::string_view(arguments[2]) == "blobs" ? firn::compat::WriteBlobs
                                                                 : firn::compat::WriteKinds;
  firn::Result<void> done = database ? write(*database) : firn::Result<void>(database.error());
  if (done) {
    done = database->Close();
  }
  if (!done) {
    std::fprintf(stderr, "write_sample: %s\n", done.error().Describe().c_str());
    return 1;
  }
  return 0;
}
