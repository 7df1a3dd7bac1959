// SPDX-License-Identifier: Apache-2.0
//
// The ObjectStore below a prefix of a bucket.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "archive/s3/profile.h"
#include "archive/s3/store_url.h"
#include "env/scheduler.h"
#include "firn/object_store.h"
#include "firn/s3.h"

namespace firn::s3 {

// The scheduler times the backoff and the renewal of credentials. It gets no tasks.
Result<std::shared_ptr<ObjectStore>> OpenBucketStore(const BucketUrl& url, const S3Options& options,
                                                     Environment environment,
                                                     std::shared_ptr<Scheduler> scheduler);

// Like OpenObjectStore, for a process whose shutdown has a deadline. See HttpOptions::is_stopping.
Result<std::shared_ptr<ObjectStore>> OpenStoppableStore(std::string_view url,
                                                        const S3Options& options,
                                                        std::function<bool()> is_stopping);

}  // namespace firn::s3
