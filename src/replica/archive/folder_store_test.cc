// SPDX-License-Identifier: Apache-2.0
#include "replica/archive/folder_store.h"

#include <gtest/gtest.h>

#include "archive/stores/objects.h"
#include "archive/stores/objects_testing.h"
#include "archive/stores/testing/faulty_object_store.h"

namespace firn::folder_store_test {
namespace {

using Names = std::vector<std::string>;

TEST(FolderStore, SeesOnlyItsOwnObjects) {
  const auto store = std::make_shared<FaultyObjectStore>();
  const auto folder = OpenFolder(store, "a-1");
  PutBytes(*store, "a-10/log/1", "other").value();
  PutBytes(*folder, "log/1", "one").value();
  PutBytes(*folder, "log/2", "two").value();
  EXPECT_EQ(NamesOf(ListAll(*folder, "").value()), (Names{"log/1", "log/2"}));
  EXPECT_EQ(NamesOf(ListAll(*folder, "log/", "log/1").value()), Names{"log/2"});
  EXPECT_EQ(GetAll(*folder, "log/1").value(), "one");
  folder->Delete("log/1").value();
  EXPECT_EQ(NamesOf(store->Objects()), (Names{"a-1/log/2", "a-10/log/1"}));
}

TEST(FolderStore, FindsFoldersBehindManyOtherObjects) {
  const auto store = std::make_shared<FaultyObjectStore>();
  for (int number = 0; number < 100; ++number) {
    PutBytes(*store, "2026-" + std::to_string(number) + ".firn", "").value();
    PutBytes(*store, "a-1/" + std::to_string(number), "").value();
  }
  PutBytes(*store, "a-2/0", "").value();
  EXPECT_EQ(ListFolders(*store, 10).value(), (Names{"a-1", "a-2"}));
}

TEST(FolderStore, ListsFoldersWithoutListingTheirObjects) {
  const auto store = std::make_shared<FaultyObjectStore>();
  for (int number = 0; number < 100; ++number) {
    PutBytes(*store, "a-1/z" + std::to_string(number), "").value();
    PutBytes(*store, "a-10/" + std::to_string(number), "").value();
  }
  PutBytes(*store, "a-1.firn", "").value();
  EXPECT_EQ(ListFolders(*store, 10).value(), (Names{"a-1", "a-10"}));
  EXPECT_EQ(store->counts(StoreRequest::kList).requests, 4u);
}

}  // namespace
}  // namespace firn::folder_store_test
