// SPDX-License-Identifier: Apache-2.0
//
// Corrupts a table file as the input directs. Opening, lookups, iteration in both directions and
// verification must yield the written values or an error, never wrong data.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/read_context.h"
#include "env/testing/memory_file_system.h"
#include "sstable/phrase_parser.h"
#include "sstable/phrase_trainer.h"
#include "sstable/table_cursor.h"
#include "sstable/table_scan.h"
#include "sstable/table_writer.h"

namespace {

constexpr const char* kPath = "/L0_001.sst";

struct Written {
  std::map<std::string, std::string> content;
  std::string bytes;
};

std::string ValueOf(int i, bool is_dense) {
  const std::string letters(static_cast<std::size_t>(i % 40), static_cast<char>('a' + i % 26));
  return is_dense
             ? R"({"kind":"Pod","restartPolicy":"Always","phase":"Running","name":")" + letters +
                   R"(","namespace":"default","generation":)" + std::to_string(i % 7) + "}"
             : letters;
}

Written WriteTable(firn::Compression compression, bool is_packed = false) {
  const bool is_dense = compression != firn::Compression::kLz4 && !is_packed;
  Written made;
  firn::TrainingText sample;
  for (int i = 0; i < 200; ++i) {
    sample.Add(made.content["key" + std::to_string(1000 + i)] =
                   is_packed ? std::to_string(i * i) : ValueOf(i, is_dense));
  }
  firn::MemoryFileSystem files;
  const auto writer = firn::TableWriter::Create({.files = files,
                                                 .path = kPath,
                                                 .table_id = 42,
                                                 .block_bytes = 1 << 10,
                                                 .compression = compression})
                          .value();
  firn::DenseOptions dense{
      .has_time = [] { return true; }, .may_pack = is_packed, .zstd_sample_bytes = 16 << 10};
  if (compression == firn::Compression::kDense && !is_packed) {
    dense.phrases = std::make_shared<firn::PhraseParser>(firn::TrainPhrases(sample, {}).value());
  }
  writer->SetDense(std::move(dense));
  std::uint64_t sequence = 0;
  for (const auto& [key, value] : made.content) {
    writer->Add({.key = key, .sequence = {++sequence}, .kind = firn::Kind::kPut, .value = value})
        .value();
  }
  const firn::DenseProperties written = writer->Finish().value().dense;
  FIRN_CHECK(written.has_dictionary == is_dense && written.has_packed_pages == is_packed);
  made.bytes = firn::ReadWholeFile(files, kPath).value();
  return made;
}

// A single byte after the triples selects dense pages (0), a Zstd dictionary (1) or packed pages
// (2).
const Written& TableFor(std::string_view input) {
  static const Written lz4 = WriteTable(firn::Compression::kLz4);
  static const Written pages = WriteTable(firn::Compression::kDense);
  static const Written zstd = WriteTable(firn::Compression::kZstd);
  static const Written packed = WriteTable(firn::Compression::kDense, /*is_packed=*/true);
  if (input.size() % 3 != 1) {
    return lz4;
  }
  const int choice = static_cast<std::uint8_t>(input.back()) % 3;
  return choice == 0 ? pages : choice == 1 ? zstd : packed;
}

// The input is (offset high, offset low, mask) triples and an optional truncation length.
std::string Damage(std::string bytes, std::string_view input) {
  for (; input.size() >= 3; input.remove_prefix(3)) {
    const std::size_t at = (static_cast<std::uint8_t>(input[0]) * std::size_t{256} +
                            static_cast<std::uint8_t>(input[1])) %
                           bytes.size();
    bytes[at] = static_cast<char>(bytes[at] ^ input[2]);
  }
  if (input.size() == 2) {
    bytes.resize(bytes.size() * static_cast<std::uint8_t>(input[0]) / 256 +
                 static_cast<std::uint8_t>(input[1]) % 2);
  }
  return bytes;
}

class Owner final : public firn::ReadOwner {};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  const Written& written = TableFor(input);
  firn::MemoryFileSystem files;
  files.SetContent(kPath, Damage(written.bytes, input));
  // Without a cache, gets decompress only a part of each block, and pages stay as they are stored.
  const auto cache = std::make_shared<firn::BlockCache>(size % 2 == 0 ? 1 << 20 : 0);
  auto table = firn::Table::Open(files, kPath, cache);
  if (!table) {
    return 0;
  }
  const auto owner = std::make_shared<Owner>();
  for (const auto& [key, value] : written.content) {
    firn::ReadContext read_context;
    read_context.SetOwner(owner.get());
    firn::TableReadTrace trace;
    const auto found = (*table)->Find(firn::Lookup(key, firn::kSequenceMax), read_context, trace);
    FIRN_CHECK(!found || (*found && (**found).value == value), key);
  }
  firn::Table::Cursor cursor(*table, firn::kSequenceMax);
  for (cursor.SeekToLast(); cursor.valid(); cursor.Prev()) {
    FIRN_CHECK(written.content.at(std::string(cursor.key())) == cursor.state().value);
  }
  for (firn::Table::Scan scan(*table); scan.valid(); scan.Next()) {
    FIRN_CHECK(written.content.at(std::string(scan.entry().key)) == scan.entry().value);
  }
  static_cast<void>((*table)->Verify());
  return 0;
}
