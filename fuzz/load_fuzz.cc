// SPDX-License-Identifier: Apache-2.0
//
// Reads a file as `firn load` does: as a dump, and with named fields. Whatever loads must survive
// a dump and a second load unchanged.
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
  for (const transfer::InputOptions& options :
       {transfer::InputOptions{}, transfer::InputOptions{.key_fields = {"id"}},
        transfer::InputOptions{.key_fields = {"id", "a.b"}, .value_field = "a"}}) {
    transfer::ListingSink loaded;
    if (!transfer::ReadRecords("f", transfer::SourceOfBytes(file), options, loaded)) {
      continue;
    }
    for (const auto format : {transfer::FileFormat::kJsonLines, transfer::FileFormat::kCsv}) {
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
