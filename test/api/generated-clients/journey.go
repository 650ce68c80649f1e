// Uses the client that openapi-generator generates, for clients.test.ts.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"net/http"
	"os"

	qs "github.com/GIT_USER_ID/GIT_REPO_ID"
)

func must[T any](value T, response *http.Response, err error) T {
	if err != nil && response != nil {
		io.Copy(os.Stderr, response.Body)
	}
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// as converts a value to the model with the same JSON.
func as[T any](value any) (model T) {
	text, err := json.Marshal(value)
	check(err)
	check(json.Unmarshal(text, &model))
	return model
}

func key() string { return fmt.Sprint(rand.Int63()) }

func main() {
	config := qs.NewConfiguration()
	config.Servers = qs.ServerConfigurations{{URL: os.Getenv("QUORUMSHIFT_API")}}
	config.AddDefaultHeader("Prefer", "wait=60")
	api := qs.NewAPIClient(config)
	ctx := context.WithValue(context.Background(), qs.ContextAccessToken, os.Getenv("QUORUMSHIFT_API_TOKEN"))
	put := func(body any) qs.ApiPutScheduleRequest {
		return api.SchedulesAPI.PutSchedule(ctx, "go").IdempotencyKey(key()).PutScheduleInput(as[qs.PutScheduleInput](body))
	}

	created := json.RawMessage(`{"fleet": "g", "when": {"cron": ["0 4 29 feb *"]},
		"policy": {"target": "sqlite://{path}-2", "soakSeconds": "2h", "replica": {"probeFailures": 0}}}`)
	must(put(created).IfNoneMatch("*").Execute())
	_, second, _ := put(created).IfNoneMatch("*").Execute()
	schedule := must(api.SchedulesAPI.GetSchedule(ctx, "go").Execute())
	same := must(put(schedule).Execute()).GetResult()

	inventory := as[qs.PutInventoryRequest](must(api.InventoryAPI.GetInventory(ctx).Execute()))
	must(api.InventoryAPI.PutInventory(ctx).IdempotencyKey(key()).PutInventoryRequest(inventory).Execute())
	var rate qs.ThrottleClusterRequest
	rate.SetBytesPerSecond(5_000_000_000)
	must(api.FleetsAPI.ThrottleFleet(ctx, "f").IdempotencyKey(key()).ThrottleClusterRequest(rate).Execute())
	must(api.SchedulesAPI.ListSchedules(ctx).Execute())
	must(api.ClustersAPI.GetCluster(ctx, "a").Execute())
	must(api.OverviewAPI.GetOverview(ctx).Execute())

	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"soakSeconds":    schedule.Policy.SoakSeconds,
		"changed":        same.Changed,
		"secondCreation": second.StatusCode,
		"startedMs":      must(api.FleetsAPI.GetFleet(ctx, "f").Execute()).GetStatus().StartedMs,
		"phase":          must(api.MigrationsAPI.GetMigration(ctx, "a", "n2").Execute()).GetStatus().Phase,
	}))
}
