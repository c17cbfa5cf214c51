import pytest

from apps.applications import lookup
from apps.targets.models import Environment, Target
from engine.errors import BadInput
from tests.support.rows import factories


def test_the_environment_tells_applications_of_one_name_apart(shop):
    other = factories.target("storefront")
    production = Environment.objects.create(name="production")
    Target.objects.filter(pk=other.pk).update(environment=production, application_name="shop")
    with pytest.raises(BadInput, match=rf"matches .*production/shop \(id {other.pk}\)"):
        lookup.find("shop")
    for asked in (["production/shop"], ["shop", "production"], ["storefront"], [str(other.pk)]):
        assert lookup.find(*asked).entry == other
    assert lookup.find("shop", shop.environment.name).entry == shop
    with pytest.raises(BadInput, match="No application is named 'storefront' in the environment"):
        lookup.find("storefront", shop.environment.name)
