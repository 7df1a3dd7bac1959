// SPDX-License-Identifier: Apache-2.0
//
// The jobs of measure.py: generates JSON Lines, and puts them into RocksDB. See bench/README.md.
#include <algorithm>
#include <cstdio>
#include <exception>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "documents.h"
#include "engines.h"
#include "system.h"

namespace firn::bench {
namespace {

// Each document starts with {"id":" and a random UUID.
constexpr std::size_t kIdOffset = 7;
constexpr std::size_t kIdBytes = 36;

void Generate(std::size_t total_bytes, std::size_t row_bytes) {
  const std::size_t rows = (std::size_t{32} << 20) / row_bytes;
  for (std::size_t done = 0; done < total_bytes;) {
    const std::string documents = MakeDocuments(rows, row_bytes, done);
    for (std::size_t i = 0; i < rows && done < total_bytes; ++i, done += row_bytes + 1) {
      std::fwrite(documents.data() + i * row_bytes, row_bytes, 1, stdout);
      std::fputc('\n', stdout);
    }
  }
}

const EngineKind& RocksDb() {
  const auto found = std::ranges::find(EngineKinds(), "rocksdb", &EngineKind::name);
  Require(found != EngineKinds().end(), "this build has no RocksDB");
  return *found;
}

// Four memtables get all the memory. The key is cut from the line, which is not parsed.
void PutRows(const std::string& path, const std::string& directory, std::size_t memory_bytes,
             std::size_t batch_rows) {
  const std::unique_ptr<Engine> engine = RocksDb().open(
      {.directory = directory,
       .compression = Compression::kLz4,
       .default_options = true,
       .tuning =
           Tuning{.memtable_bytes = memory_bytes / 4, .memory_budget_bytes = 0, .cache_bytes = 0}});
  std::ifstream file(path);
  Require(file.is_open(), "cannot open the rows");
  std::vector<std::string> lines(batch_rows);
  std::vector<BatchPut> batch;
  while (file) {
    batch.clear();
    for (std::string& line : lines) {
      if (std::getline(file, line)) {
        batch.push_back({.keyspace = 0, .key = line.substr(kIdOffset, kIdBytes), .value = line});
      }
    }
    engine->Write(batch);
  }
  engine->Flush();
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 3 && words[0] == "generate") {
    firn::bench::Generate(std::stoull(words[1]), std::stoull(words[2]));
  } else if (words.size() == 5 && words[0] == "put") {
    firn::bench::PutRows(words[1], words[2], std::stoull(words[3]), std::stoull(words[4]));
  } else if (words.size() == 1 && words[0] == "version") {
    std::puts(firn::bench::RocksDb().version.c_str());
  } else {
    std::fputs(
        "usage: generate BYTES ROW_BYTES | put FILE DIRECTORY MEMORY_BYTES BATCH_ROWS | version\n",
        stderr);
    return 2;
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
