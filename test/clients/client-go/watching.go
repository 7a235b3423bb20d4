package main

import (
	"context"
	"fmt"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/pager"
)

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"made-by": "check"}},
		Data:       map[string]string{"key": "ä value"},
		BinaryData: map[string][]byte{"bytes": {0, 1, 255}},
	}
}

func createConfigMaps(ctx context.Context, c *cluster, count int) error {
	for index := range count {
		object := configMap(fmt.Sprintf("map-%02d", index))
		if _, err := c.client.CoreV1().ConfigMaps(c.namespace).Create(ctx, object, metav1.CreateOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// told counts what an informer's handlers hear.
type told struct {
	lock                    sync.Mutex
	added, updated, deleted map[string]bool
}

func newTold() *told {
	return &told{added: map[string]bool{}, updated: map[string]bool{}, deleted: map[string]bool{}}
}

func (t *told) note(set map[string]bool, object any) {
	key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object)
	if err != nil {
		return
	}
	t.lock.Lock()
	defer t.lock.Unlock()
	set[key] = true
}

func (t *told) handlers() cache.ResourceEventHandlerFuncs {
	return cache.ResourceEventHandlerFuncs{
		AddFunc:    func(object any) { t.note(t.added, object) },
		UpdateFunc: func(_, object any) { t.note(t.updated, object) },
		DeleteFunc: func(object any) { t.note(t.deleted, object) },
	}
}

func (t *told) counts() (int, int, int) {
	t.lock.Lock()
	defer t.lock.Unlock()
	return len(t.added), len(t.updated), len(t.deleted)
}

func informersFollow(ctx context.Context, c *cluster) error {
	if err := createConfigMaps(ctx, c, 20); err != nil {
		return err
	}
	factory := informers.NewSharedInformerFactoryWithOptions(c.client, 0, informers.WithNamespace(c.namespace))
	heard := newTold()
	maps := factory.Core().V1().ConfigMaps()
	if _, err := maps.Informer().AddEventHandler(heard.handlers()); err != nil {
		return err
	}
	factory.Apps().V1().Deployments().Informer()
	factory.Core().V1().Pods().Informer()
	factory.Start(ctx.Done())
	for kind, synced := range factory.WaitForCacheSync(ctx.Done()) {
		if !synced {
			return fmt.Errorf("no sync of %v", kind)
		}
	}
	api := c.client.CoreV1().ConfigMaps(c.namespace)
	object, err := maps.Lister().ConfigMaps(c.namespace).Get("map-00")
	if err != nil {
		return err
	}
	if object.Data["key"] != "ä value" || len(object.BinaryData["bytes"]) != 3 {
		return fmt.Errorf("other data than written: %v", object.Data)
	}
	changed := object.DeepCopy()
	changed.Data["key"] = "changed"
	if _, err := api.Update(ctx, changed, metav1.UpdateOptions{}); err != nil {
		return err
	}
	if err := api.Delete(ctx, "map-01", metav1.DeleteOptions{}); err != nil {
		return err
	}
	if err := createOne(ctx, c, "late"); err != nil {
		return err
	}
	if err := until(ctx, "all changes heard", func() (bool, error) {
		added, updated, deleted := heard.counts()
		// The first 20, "late", and the namespace's kube-root-ca.crt.
		return added >= 22 && updated >= 1 && deleted >= 1, nil
	}); err != nil {
		return err
	}
	return onlyProtobuf(c, "/configmaps", "/deployments", "/pods")
}

func createOne(ctx context.Context, c *cluster, name string) error {
	_, err := c.client.CoreV1().ConfigMaps(c.namespace).Create(ctx, configMap(name), metav1.CreateOptions{})
	return err
}

func onlyProtobuf(c *cluster, suffixes ...string) error {
	for _, suffix := range suffixes {
		answers := c.seen.find(func(each answer) bool { return strings.HasSuffix(each.path, suffix) })
		if len(answers) == 0 {
			return fmt.Errorf("nobody asked for %s", suffix)
		}
		for _, each := range answers {
			if !strings.HasPrefix(each.contentType, protobuf) {
				return fmt.Errorf("%s %s?%s came as %s", each.method, each.path, each.query, each.contentType)
			}
		}
	}
	return nil
}

func metadataInformers(ctx context.Context, c *cluster) error {
	if err := createConfigMaps(ctx, c, 3); err != nil {
		return err
	}
	client, err := metadata.NewForConfig(c.config)
	if err != nil {
		return err
	}
	factory := metadatainformer.NewFilteredSharedInformerFactory(client, 0, c.namespace, nil)
	maps := factory.ForResource(corev1.SchemeGroupVersion.WithResource("configmaps"))
	maps.Informer()
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	object, err := maps.Lister().ByNamespace(c.namespace).Get("map-00")
	if err != nil {
		return err
	}
	if partial, ok := object.(*metav1.PartialObjectMetadata); !ok || partial.Labels["made-by"] != "check" {
		return fmt.Errorf("unexpected %T", object)
	}
	return onlyProtobuf(c, "/configmaps")
}

// The reflector of this client-go asks for the list as events; a server that ignores it is asked for a list instead.
func watchListBegins(ctx context.Context, c *cluster) error {
	if err := createConfigMaps(ctx, c, 5); err != nil {
		return err
	}
	yes := true
	stream, err := c.client.CoreV1().ConfigMaps(c.namespace).Watch(ctx, metav1.ListOptions{
		SendInitialEvents:    &yes,
		ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan,
		AllowWatchBookmarks:  true,
		LabelSelector:        "made-by=check",
	})
	if err != nil {
		return err
	}
	defer stream.Stop()
	for count := 0; ; count++ {
		event, err := next(ctx, stream)
		if err != nil {
			return err
		}
		object := event.Object.(*corev1.ConfigMap)
		if event.Type == watch.Bookmark {
			if object.Annotations[metav1.InitialEventsAnnotationKey] != "true" || count != 5 {
				return fmt.Errorf("bookmark after %d events, with annotations %v", count, object.Annotations)
			}
			return nil
		}
	}
}

func next(ctx context.Context, stream watch.Interface) (watch.Event, error) {
	select {
	case event, open := <-stream.ResultChan():
		if !open {
			return event, fmt.Errorf("the watch has ended")
		}
		if event.Type == watch.Error {
			return event, fmt.Errorf("the watch ended with %v", event.Object)
		}
		return event, nil
	case <-ctx.Done():
		return watch.Event{}, fmt.Errorf("no event in time")
	}
}

func watchResumes(ctx context.Context, c *cluster) error {
	api := c.client.CoreV1().ConfigMaps(c.namespace)
	first, err := api.Create(ctx, configMap("first"), metav1.CreateOptions{})
	if err != nil {
		return err
	}
	// Nothing has happened since: the call returns all the same.
	// The selector leaves out kube-root-ca.crt, which a controller adds to the new namespace at any time.
	stream, err := api.Watch(ctx, metav1.ListOptions{ResourceVersion: first.ResourceVersion, LabelSelector: "made-by=check"})
	if err != nil {
		return err
	}
	defer stream.Stop()
	if err := createOne(ctx, c, "second"); err != nil {
		return err
	}
	if err := api.Delete(ctx, "first", metav1.DeleteOptions{}); err != nil {
		return err
	}
	for _, want := range []string{"ADDED second", "DELETED first"} {
		event, err := next(ctx, stream)
		if err != nil {
			return err
		}
		if got := fmt.Sprintf("%s %s", event.Type, event.Object.(*corev1.ConfigMap).Name); got != want {
			return fmt.Errorf("%s instead of %s", got, want)
		}
	}
	return nil
}

func listsInPages(ctx context.Context, c *cluster) error {
	if err := createConfigMaps(ctx, c, 25); err != nil {
		return err
	}
	pages := pager.New(func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		return c.client.CoreV1().ConfigMaps(c.namespace).List(ctx, options)
	})
	pages.PageSize = 10
	names := map[string]bool{}
	options := metav1.ListOptions{LabelSelector: "made-by=check"}
	err := pages.EachListItem(ctx, options, func(object runtime.Object) error {
		names[object.(*corev1.ConfigMap).Name] = true
		return nil
	})
	if err != nil {
		return err
	}
	asked := c.seen.find(func(each answer) bool { return each.method == "GET" && strings.Contains(each.query, "limit=10") })
	if len(names) != 25 || len(asked) != 3 {
		return fmt.Errorf("%d objects in %d pages", len(names), len(asked))
	}
	return nil
}
