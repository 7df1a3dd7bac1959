// SPDX-License-Identifier: Apache-2.0
// The clients' keys and values need no escaping in JSON.
#include <array>
#include <string>

#include "simulation/transaction_history.h"

namespace firn::simulation {
namespace {

std::string JsonText(std::string_view text) { return '"' + std::string(text) + '"'; }

std::string JsonKeyspace(std::uint32_t number) {
  return JsonText(number == kDefaultKeyspace ? "" : std::to_string(number));
}

template <typename Items, typename Format>
std::string JsonItems(const Items& items, const Format& format) {
  std::string text;
  for (const auto& item : items) {
    text += (text.empty() ? "" : ",") + format(item);
  }
  return text;
}

std::string JsonSpan(const Span& span) {
  return R"("keyspace":)" + JsonKeyspace(span.keyspace) +
         (span.is_range ? R"(,"start":)" : R"(,"key":)") + JsonText(span.start) +
         (span.end ? R"(,"end":)" + JsonText(*span.end) : "");
}

std::string JsonRead(const SeenSpan& read) {
  const auto format_row = [](const auto& row) {
    return JsonText(row.first.second) + ":" + JsonText(row.second.value);
  };
  return "{" + JsonSpan(read.span) +
         (read.has_values ? R"(,"rows":{)" + JsonItems(read.rows, format_row) + "}}"
                          : R"(,"count":)" + std::to_string(read.rows.size()) + "}");
}

// Whether a key may expire late depends on the reader too, so only CheckTransactions judges that.
std::string JsonWrite(const Mutation& mutation, UnixTime start) {
  constexpr std::array kNames = {"put", "delete", "unchecked_add", "append"};
  const char* const name = mutation.add_mode != Mutation::AddMode::kUnchecked
                               ? "add"
                               : kNames.at(static_cast<std::size_t>(mutation.kind));
  std::string text = "{" + JsonSpan(mutation.span) + R"(,"op":)" + JsonText(name) + R"(,"value":)" +
                     JsonText(mutation.value);
  if (mutation.expiry >= Mutation::Expiry::kAfter) {
    const UnixTime base =
        mutation.expiry == Mutation::Expiry::kAt ? UnixTime{0} : start - kTimeTolerance;
    text += R"(,"expires":[)" + std::to_string((base + mutation.time - kTimeTolerance).count()) +
            "," + std::to_string(kNoExpiry.count()) + "]";
  }
  return text + "}";
}

std::string JsonEffects(const TransactionRecord& record) {
  const std::string keyspaces =
      JsonItems(record.keyspaces, [](const auto& each) { return JsonKeyspace(each.first); });
  const auto format_write = [&](const Mutation& each) { return JsonWrite(each, record.start); };
  switch (record.kind) {
    case TransactionRecord::Kind::kNoKeyspace: return R"("dropped":[)" + keyspaces + "]";
    case TransactionRecord::Kind::kDrop:
      return R"("writes":[{"op":"drop","keyspace":)" + keyspaces + "}]";
    default:
      return R"("reads":[)" + JsonItems(record.reads, JsonRead) + R"(],"writes":[)" +
             JsonItems(record.mutations, format_write) + "]";
  }
}

}  // namespace

std::string ExportTransactions(const TransactionHistory& history) {
  std::string lines;
  for (const TransactionRecord& record : history.records) {
    if (record.kind != TransactionRecord::Kind::kStaleSnapshot &&
        record.kind != TransactionRecord::Kind::kRefusedAdd) {
      lines += R"({"call":)" + std::to_string(record.start.count()) + R"(,"return":)" +
               std::to_string(record.end.count()) + "," + JsonEffects(record) + "}\n";
    }
  }
  return lines;
}

}  // namespace firn::simulation
