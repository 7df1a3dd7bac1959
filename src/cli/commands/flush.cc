// SPDX-License-Identifier: Apache-2.0
//
// `firn flush` writes the memtables of a node or a database to tables.
#include "base/check.h"
#include "base/text/byte_size.h"
#include "cli/commands/commands.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/directory_command.h"
#include "cli/store/directory_opener.h"
#include "cli/store/long_call.h"

namespace firn::cli {

namespace {

// `node` is empty for a directory.
int PrintFlushed(const ClientContext& context, const TableInfo& table,
                 const std::string& node = "") {
  const std::string text = table.name + ": " + std::to_string(table.entries) + " entries, " +
                           text::RoundedSize(table.size_bytes) + "\n";
  JsonObject json{
      {"sstable", table.name}, {"entries", table.entries}, {"size_bytes", table.size_bytes}};
  if (!node.empty()) {
    json.Add("node", node);
  }
  return context.PrintResult(json, table.name.empty() ? "nothing to flush\n" : text);
}

Outcome FlushNode(const ClientContext& context) {
  FIRN_TRY_ASSIGN(const ChosenNode node, ChooseNode(context));
  FIRN_TRY_ASSIGN(const auto table, WithProgress("flushing " + node.address, [&] {
                    return RunOnNode(context, node.address, v1::FlushMemTableRequest());
                  }));
  return PrintFlushed(
      context,
      {.name = table.sstable(), .size_bytes = table.size_bytes(), .entries = table.entries()},
      node.address);
}

constexpr const char* kFlushHelp =
    R"(  firn flush
  firn flush --data /var/lib/app
  firn flush --keep-changes 1h

Lowering a cluster's --keep-changes affects only later changes. A time of 0 deletes all kept
changes.
)";

}  // namespace

void AddFlushCommand(const ClientRoot& root) {
  const DirectoryCommand command(root, "flush", "Flush the memtables of a node or a database",
                                 kFlushHelp, StoreAccess::kWrite);
  command.argument("--timeout").Help(kLongTimeoutHelp);
  command.DescribeNoKeys();
  command.AllowWithoutData("--keep-changes");
  command.argument("--keep-changes")
      .Help("Keep the changes of the cluster or database for 'firn watch' this long; 0 stops");
  command.Run([command](const ClientContext& context) -> Outcome {
    if (command.has_directory()) {
      return RunAndClose(command.OpenDirectory(), [&](Store& store) -> Outcome {
        FIRN_TRY_ASSIGN(
            const FlushResult flushed,
            AsReply(WithProgress("flushing", [&] { return store.database()->Flush(); })));
        return PrintFlushed(context, flushed.table.entries > 0 ? flushed.table : TableInfo{});
      });
    }
    if (command.Has("--keep-changes")) {
      FIRN_TRY_ASSIGN(const std::chrono::milliseconds time,
                      command.store_flags().opener->ReadKeepChanges());
      v1::KeyspaceRequest request;
      request.mutable_configure()->set_keep_changes_for_ms(
          static_cast<std::uint64_t>(time.count()));
      FIRN_TRY(context.Call(request));
    }
    const int exit_code = context.Report(FlushNode(context));
    if (exit_code != kOk && command.Has("--keep-changes")) {
      context.Warn("only the flush has failed: --keep-changes was applied");
    }
    return exit_code;
  });
}

}  // namespace firn::cli
