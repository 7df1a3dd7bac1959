// SPDX-License-Identifier: Apache-2.0
//
// `firn flush` writes a node's memtables to tables.
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/store/client_command.h"

namespace firn::cli {

void AddFlushCommand(const ClientRoot& root) {
  const ClientCommand command(root, "flush", "Flush a node's memtables", "  firn flush\n");
  command.Run([&](const ClientContext& context) -> Outcome {
    FIRN_TRY_ASSIGN(const auto table, context.Call(v1::FlushMemTableRequest()));
    const std::string text = table.sstable() + ": " + std::to_string(table.entries()) +
                             " entries, " + text::RoundedSize(table.size_bytes()) + "\n";
    return context.PrintResult({{"sstable", table.sstable()},
                                {"entries", table.entries()},
                                {"size_bytes", table.size_bytes()}},
                               table.sstable().empty() ? "nothing to flush\n" : text);
  });
}

}  // namespace firn::cli
