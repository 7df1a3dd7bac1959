// SPDX-License-Identifier: Apache-2.0
//
// A store on a mock bucket, with a home directory and an environment of its own, on virtual time.
#pragma once

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "archive/s3/bucket_store.h"
#include "archive/s3/mock_s3_testing.h"
#include "archive/stores/errors_testing.h"
#include "archive/stores/objects.h"
#include "archive/stores/objects_testing.h"
#include "base/check.h"
#include "env/testing/stepped_scheduler.h"
#include "env/testing/temporary_directory.h"

namespace firn::s3 {

class BucketTest : public testing::Test {
 protected:
  Result<std::shared_ptr<ObjectStore>> TryOpen(const std::string& url = "s3://bucket/p") {
    FIRN_TRY_ASSIGN(const StoreUrl parsed, ParseStoreUrl(url));
    return OpenBucketStore(std::get<BucketUrl>(parsed), options_, environment_, scheduler_);
  }
  std::shared_ptr<ObjectStore> Open(const std::string& url = "s3://bucket/p") {
    return TryOpen(url).value();
  }
  std::string Write(const std::string& name, const std::string& text) const {
    std::filesystem::create_directories(home_ / ".aws");
    std::ofstream(home_ / name) << text;
    return home_ / name;
  }

  const TemporaryDirectory home_;
  MockS3 bucket_;
  S3Options options_ = bucket_.Options();
  Environment environment_{{"HOME", home_.path()}};
  const std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(1);
};

}  // namespace firn::s3
