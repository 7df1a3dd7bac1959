// SPDX-License-Identifier: Apache-2.0
//
// Reads a file as `firn load` does: as a dump, and with the flags for each kind of file. The result
// must not depend on the pieces that the file arrives in, and whatever loads must survive a dump
// and a second load unchanged.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "cli/transfer/dump_writer.h"
#include "cli/transfer/records_testing.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace transfer = firn::transfer;
  const std::string file(reinterpret_cast<const char*>(data), size);
  using Options = transfer::InputOptions;
  for (const Options& options :
       {Options{}, Options{.key_fields = {"id"}},
        Options{.key_fields = {"id", "a.b"}, .value_field = "a"},
        Options{.numbers_rows = true, .header_rows = 1, .has_quotes = false, .trims = true},
        Options{.numbers_rows = true, .header_rows = 1, .has_guards = true, .pads_rows = true},
        Options{.reads_members = true}, Options{.key_fields = {"0"}, .value_field = "1.a"},
        Options{.key_fields = {"id"}, .array_field = "a.b"},
        Options{.key_fields = {"index"}, .transposes = true, .memory_bytes = 4 << 20},
        Options{.key_fields = {"id"}, .escapes = transfer::Escapes::kAll, .null_text = ""},
        Options{.numbers_rows = true, .header_rows = 2, .escapes = transfer::Escapes::kQuotes}}) {
    const std::string whole = transfer::ListFile(transfer::SourceOfBytes(file), options, true);
    const std::string pieces = transfer::ListFile(transfer::SourceOfBytes(file, 5), options, true);
    FIRN_CHECK(whole == pieces || (whole.starts_with("error") && pieces.starts_with("error")),
               pieces);
    transfer::ListingSink loaded;
    if (!transfer::ReadRecords("f", transfer::SourceOfBytes(file), options, loaded)) {
      continue;
    }
    for (const auto format : {transfer::FileFormat::kJsonLines, transfer::FileFormat::kCsv}) {
      // CSV has no place for the options of a dump's only keyspace.
      if (format == transfer::FileFormat::kCsv && ("\n" + loaded.text).contains("\n[] ")) {
        continue;
      }
      std::string dump;
      transfer::DumpWriter writer({.format = format}, [&dump](std::string_view bytes) {
        dump += bytes;
        return firn::Result<void>();
      });
      if (transfer::ReadRecords("f", transfer::SourceOfBytes(file), options, writer) &&
          writer.Finish() && !dump.empty()) {
        transfer::ListingSink reloaded;
        transfer::ReadRecords("dump", transfer::SourceOfBytes(dump), {}, reloaded).value();
        FIRN_CHECK(reloaded.text == loaded.text, dump);
      }
    }
  }
  return 0;
}
