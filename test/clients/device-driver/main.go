// A driver of devices as vendors write them, with upstream's helper for kubelet plugins: it offers four devices that are
// /dev/zero by another name. Takes the cluster from KUBECONFIG, and the node and its directory for plugins as arguments.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	resourceapi "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/dynamic-resource-allocation/kubeletplugin"
	"k8s.io/dynamic-resource-allocation/resourceslice"
)

const (
	driverName = "zero.example.com"
	cdiKind    = "zero.example.com/device"
	cdiFolder  = "/var/run/cdi"
)

// Says in the container's files that it was there: what an OCI hook knows of the container comes on its stdin.
const greet = `cd "$(sed 's/.*"bundle":"\([^"]*\)".*/\1/')/root" && echo hooked > etc/hooked`

type driver struct{}

type object = map[string]any

func main() {
	if err := run(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(nodeName, registry string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	directory := filepath.Join(filepath.Dir(registry), "plugins", driverName)
	if err := os.MkdirAll(directory, 0o750); err != nil {
		return err
	}
	helper, err := kubeletplugin.Start(ctx, driver{},
		kubeletplugin.KubeClient(client),
		kubeletplugin.NodeName(nodeName),
		kubeletplugin.DriverName(driverName),
		kubeletplugin.RegistrarDirectoryPath(registry),
		kubeletplugin.PluginDataDirectoryPath(directory),
	)
	if err != nil {
		return err
	}
	defer helper.Stop()
	var devices []resourceapi.Device
	for at := range 4 {
		devices = append(devices, resourceapi.Device{Name: fmt.Sprintf("zero-%d", at)})
	}
	pool := resourceslice.Pool{Slices: []resourceslice.Slice{{Devices: devices}}}
	if err := helper.PublishResources(ctx, resourceslice.DriverResources{Pools: map[string]resourceslice.Pool{nodeName: pool}}); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func specFile(claim types.UID) string {
	return filepath.Join(cdiFolder, driverName+"-"+string(claim)+".json")
}

func (driver) PrepareResourceClaims(_ context.Context, claims []*resourceapi.ResourceClaim) (map[types.UID]kubeletplugin.PrepareResult, error) {
	results := map[types.UID]kubeletplugin.PrepareResult{}
	for _, claim := range claims {
		results[claim.UID] = prepare(claim)
		fmt.Println("prepared", claim.Name)
	}
	return results, nil
}

func prepare(claim *resourceapi.ResourceClaim) kubeletplugin.PrepareResult {
	var described []object
	var result kubeletplugin.PrepareResult
	for _, each := range claim.Status.Allocation.Devices.Results {
		if each.Driver != driverName {
			continue
		}
		name := string(claim.UID) + "-" + each.Device
		described = append(described, object{"name": name, "containerEdits": object{
			"env":         []string{"ZERO_DEVICE=" + each.Device},
			"deviceNodes": []object{{"path": "/dev/" + each.Device, "hostPath": "/dev/zero"}},
			"hooks":       []object{{"hookName": "createContainer", "path": "/bin/sh", "args": []string{"sh", "-c", greet}}},
		}})
		result.Devices = append(result.Devices, kubeletplugin.Device{
			Requests:     []string{each.Request},
			PoolName:     each.Pool,
			DeviceName:   each.Device,
			CDIDeviceIDs: []string{cdiKind + "=" + name},
		})
	}
	content, err := json.Marshal(object{"cdiVersion": "0.6.0", "kind": cdiKind, "devices": described})
	if err == nil {
		err = os.MkdirAll(cdiFolder, 0o755)
	}
	if err == nil {
		err = os.WriteFile(specFile(claim.UID), content, 0o644)
	}
	result.Err = err
	return result
}

func (driver) UnprepareResourceClaims(_ context.Context, claims []kubeletplugin.NamespacedObject) (map[types.UID]error, error) {
	results := map[types.UID]error{}
	for _, claim := range claims {
		results[claim.UID] = os.RemoveAll(specFile(claim.UID))
		fmt.Println("unprepared", claim.Name)
	}
	return results, nil
}

func (driver) HandleError(_ context.Context, err error, message string) {
	fmt.Fprintln(os.Stderr, message, err)
}

func (driver) WatchHealthStatus(context.Context, chan<- kubeletplugin.DeviceHealthReport) error {
	return kubeletplugin.ErrHealthNotSupported
}
