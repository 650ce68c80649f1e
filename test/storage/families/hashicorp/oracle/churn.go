package main

import (
	"errors"
	"fmt"
	"math/rand"

	bolt "go.etcd.io/bbolt"
)

// churn commits random puts and deletions in nested buckets. The seed also chooses the page size,
// and whether the freelist is stored.
func churn(path string, seed int) error {
	options := bolt.Options{NoSync: true, NoFreelistSync: seed%2 == 0, PageSize: 1024 << (seed / 2 % 4 * 2)}
	db, err := bolt.Open(path, 0o600, &options)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewSource(int64(seed)))
	change := func(tx *bolt.Tx, name string) error {
		bucket, err := tx.CreateBucketIfNotExists([]byte(name))
		for depth := random.Intn(3); depth > 0 && err == nil; depth-- {
			bucket, err = bucket.CreateBucketIfNotExists(fmt.Append(nil, "bucket-", random.Intn(2)))
		}
		for left := 1 + random.Intn(200); left > 0 && err == nil; left-- {
			value := make([]byte, random.Intn(4<<random.Intn(15)))
			random.Read(value)
			err = errors.Join(
				bucket.Delete(fmt.Append(nil, random.Intn(1000))),
				bucket.Put(fmt.Append(nil, random.Intn(1000)), value),
			)
		}
		return err
	}
	for round := 0; round < 24 && err == nil; round++ {
		err = db.Update(func(tx *bolt.Tx) error {
			if round == 21 {
				return tx.DeleteBucket([]byte("dropped"))
			}
			if round < 21 && round%4 != 0 {
				return change(tx, "dropped")
			}
			return change(tx, "kept")
		})
	}
	return errors.Join(err, db.Close())
}
