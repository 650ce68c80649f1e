package main

import (
	"bytes"
	"errors"
	"math/rand"

	bolt "go.etcd.io/bbolt"
)

// writeRandom writes a file whose options, buckets, keys and history all follow from the seed.
func writeRandom(path string, seed int64) error {
	random := rand.New(rand.NewSource(seed))
	options := bolt.Options{PageSize: 1024 << random.Intn(5), NoFreelistSync: random.Intn(2) == 0, NoSync: true}
	db, err := bolt.Open(path, 0o600, &options)
	if err != nil {
		return err
	}
	defer db.Close()
	for left := 1 + random.Intn(12); left > 0 && err == nil; left-- {
		err = db.Update(func(tx *bolt.Tx) error {
			bucket, err := tx.CreateBucketIfNotExists([]byte{byte(random.Intn(3))})
			if err != nil {
				return err
			}
			return changeRandomly(bucket, random, 3)
		})
	}
	return err
}

func changeRandomly(bucket *bolt.Bucket, random *rand.Rand, depth int) (err error) {
	bucket.FillPercent = random.Float64()
	for left := random.Intn(1 << random.Intn(4*depth+1)); left > 0 && err == nil; left-- {
		key := randomKey(random)
		next, _ := bucket.Cursor().Seek(key)
		switch choice := random.Intn(100); {
		case choice < 2 && depth > 0:
			var inner *bolt.Bucket
			if inner, err = bucket.CreateBucketIfNotExists(key); err == nil {
				err = errors.Join(inner.SetSequence(random.Uint64()), changeRandomly(inner, random, depth-1))
			}
		case choice < 25 && next != nil && bucket.Bucket(next) != nil:
			err = bucket.DeleteBucket(next)
		case choice < 25 && next != nil:
			err = bucket.Delete(next)
		default:
			value := make([]byte, random.Intn(1<<random.Intn(15)))
			random.Read(value)
			err = bucket.Put(key, value)
		}
		// The key names a value where a bucket is wanted, or the reverse.
		if errors.Is(err, bolt.ErrIncompatibleValue) {
			err = nil
		}
	}
	return err
}

// randomKey returns keys that often share a long beginning, or are the beginning of another.
func randomKey(random *rand.Rand) []byte {
	key := bytes.Repeat([]byte{'k'}, random.Intn(1<<random.Intn(10)))
	for left := 1 + random.Intn(6); left > 0; left-- {
		key = append(key, "\x00k\x80\xff"[random.Intn(4)])
	}
	return key
}
