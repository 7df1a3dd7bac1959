// SPDX-License-Identifier: Apache-2.0
//
// The RocksDB program that docs/library/from-rocksdb.md ports.
#include "rocks_blog.h"

int main(int, char** argv) {
  RocksBlog blog(argv[1], /*create=*/true);
  auto* tags = blog.families[1];
  auto* views = blog.families[2];

  rocksdb::WriteBatch batch;
  Check(batch.Put(argv[2], "published"));
  Check(batch.Merge(tags, argv[2], "c++"));
  Check(batch.Merge(tags, argv[2], "storage"));
  rocksdb::WriteOptions durable;
  durable.sync = true;
  Check(blog.db->Write(durable, &batch));
  Check(blog.db->Merge({}, views, "post:1", "21"));

  rocksdb::ReadOptions read;
  read.snapshot = blog.db->GetSnapshot();
  std::unique_ptr<rocksdb::Iterator> posts(blog.db->NewIterator(read));
  for (posts->Seek("post:"); posts->Valid() && posts->key().starts_with("post:"); posts->Next()) {
    std::cout << posts->key().ToString() << " " << posts->value().ToString();
    for (auto* family : {tags, views}) {
      std::string value;
      const rocksdb::Status status = blog.db->Get(read, family, posts->key(), &value);
      if (!status.IsNotFound()) Check(status);
      std::cout << " " << (status.ok() ? value : "none");
    }
    std::cout << "\n";
  }
  Check(posts->status());
  blog.db->ReleaseSnapshot(read.snapshot);
}
