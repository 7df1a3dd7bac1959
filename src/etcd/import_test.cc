// SPDX-License-Identifier: Apache-2.0
#include "etcd/import.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "base/coding.h"
#include "etcd/rows.h"
#include "etcd/rows_testing.h"

namespace firn::etcd::import_test {
namespace {

// Members of different releases must write the same rows for the same command.
TEST(EtcdImport, MarksAnUndonePutOnlyIfTheCommandSaysSo) {
  for (const bool marks : {false, true}) {
    const ImportedKey put{.key = "k", .create_revision = 2, .version = 1};
    const ImportedKey deletion{.is_delete = true, .key = "k"};
    const Import::Revision revision{.number = 2, .keys = {put, deletion}};
    const Import sent{.revisions = {revision}, .marks_undone_puts = marks};
    std::string bytes;
    Encode(bytes, sent);
    Decoder in(bytes);
    const Import received = DecodeImport(in).value();
    EXPECT_TRUE(received == sent);

    MemoryRows rows;
    StoreState state;
    ASSERT_EQ(etcd::Run(received, rows, state).value(), TxnError::kNone);
    const std::uint64_t sequence = marks ? 1U : 0U;
    const std::vector<Change> changes{{.key = "k", .sequence = sequence},
                                      {.is_delete = true, .key = "k"}};
    const auto row = rows.GetAt(HistoryRowName(2), rows.sequence());
    EXPECT_EQ(row ? std::string(row->value) : "", Encode(changes));
  }
}

}  // namespace
}  // namespace firn::etcd::import_test
