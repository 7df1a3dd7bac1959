// SPDX-License-Identifier: Apache-2.0
//
// One Put: a single request, or a multipart upload if the content is larger than a part.
//
// Each request carries the CRC-32C of its body, which the server checks before it stores anything.
// The content is therefore read twice, and never buffered.
#pragma once

#include <cstdint>
#include <string>

#include "archive/s3/bucket_client.h"
#include "firn/object_store.h"

namespace firn::s3 {

// Returns `wanted`, or more if the object would have more parts than S3 allows.
std::uint64_t PartBytesFor(std::uint64_t object_bytes, std::uint64_t wanted);

Result<void> Upload(BucketClient& client, const std::string& key, const ObjectContent& content,
                    ObjectStore::Overwrite overwrite);

}  // namespace firn::s3
