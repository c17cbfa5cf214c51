// Judges histories with Porcupine: reads one JSON object per line, and prints the verdict and the seconds for each.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const timeout = 10 * time.Second

type operation struct {
	Client   int    `json:"client"`
	F        string `json:"f"`
	Key      string `json:"key"`
	Value    string `json:"value"` // written, appended or read; the new value of a cas
	Expected string `json:"expected"`
	Call     int64  `json:"call"`
	Return   int64  `json:"return"` // 0 where no answer came
	Failed   bool   `json:"failed"`
}

// The state of a register is its value, and "" before the first write. Operations without an answer come last.
var model = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, op := range history {
			key := op.Input.(operation).Key
			byKey[key] = append(byKey[key], op)
		}
		parts := make([][]porcupine.Operation, 0, len(byKey))
		for _, part := range byKey {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() interface{} { return "" },
	Step: func(state, input, output interface{}) (bool, interface{}) {
		before, op := state.(string), input.(operation)
		switch op.F {
		case "read", "get":
			return before == op.Value, before
		case "write", "put":
			return true, op.Value
		case "append":
			return true, before + op.Value
		}
		if op.Failed {
			return before != op.Expected, before
		}
		if before == op.Expected {
			return true, op.Value
		}
		return op.Return == 0, before
	},
	Equal: func(one, other interface{}) bool { return one == other },
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, math.MaxInt32)
	for lines.Scan() {
		var operations []operation
		if err := json.Unmarshal(lines.Bytes(), &operations); err != nil {
			panic(err)
		}
		history := make([]porcupine.Operation, 0, len(operations))
		for _, op := range operations {
			end := op.Return
			if end == 0 {
				end = math.MaxInt64
			}
			history = append(history, porcupine.Operation{ClientId: op.Client, Input: op, Call: op.Call, Return: end})
		}
		start := time.Now()
		result := porcupine.CheckOperationsTimeout(model, history, timeout)
		fmt.Println(result, time.Since(start).Seconds())
	}
}
