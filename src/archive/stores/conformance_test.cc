// SPDX-License-Identifier: Apache-2.0
#include <gtest/gtest.h>

#include "archive/stores/conformance_testing.h"
#include "archive/stores/testing/faulty_object_store.h"
#include "env/testing/temporary_directory.h"

namespace firn {
namespace {

std::shared_ptr<ObjectStore> OpenInTemporaryDirectory() {
  struct Owner {
    TemporaryDirectory directory;
    std::shared_ptr<ObjectStore> store = OpenDirectoryStore(directory / "new/store/").value();
  };
  const auto owner = std::make_shared<Owner>();
  return {owner, owner->store.get()};
}

INSTANTIATE_TEST_SUITE_P(Directory, ObjectStoreConformance,
                         testing::Values(StoreUnderTest{"directory", OpenInTemporaryDirectory}));

std::shared_ptr<ObjectStore> OpenSimulated() { return std::make_shared<FaultyObjectStore>(); }

INSTANTIATE_TEST_SUITE_P(Simulated, ObjectStoreConformance,
                         testing::Values(StoreUnderTest{"simulated", OpenSimulated}));

}  // namespace
}  // namespace firn
